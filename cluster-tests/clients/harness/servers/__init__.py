"""The servers that Hearth talks to in the tests, both third-party and scripted."""
