"""What must hold. Each module has a function `violations`, which judges a history."""
