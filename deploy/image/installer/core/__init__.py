"""The decisions of the installer. These modules do no I/O."""
