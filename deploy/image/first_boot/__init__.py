"""Completes an installation on the running node. The package atoll-system has these modules."""
