"""Builds the installer image, and prepares copies of it."""
