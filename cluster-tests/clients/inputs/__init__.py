"""Every input of `/hearth/v1` and of the command line has an effect, or gets an error or a warning that names it."""
