"""The tables of the manual that come from the code."""
