"""The inputs of `/hearth/v1`, from its OpenAPI document."""
