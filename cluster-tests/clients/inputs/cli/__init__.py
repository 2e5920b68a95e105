"""The inputs of the command line, from its help."""
