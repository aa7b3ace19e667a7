"""The installer, which runs in the live system of the image."""
