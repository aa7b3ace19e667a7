"""Builds the manual as HTML. README.md maps the files."""
