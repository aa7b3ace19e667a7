"""Generates the reference pages as Markdown."""
