"""The error that ends the build of the manual."""


class ManualError(Exception):
    """An input does not have the expected form. The text names the input and the remedy."""
