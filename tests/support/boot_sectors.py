"""Tiny guests that fit into the first sector of a disk."""

# A boot sector that writes itself to cylinder 100 of its disk and halts. It ignores the power button.
WRITER = bytes.fromhex("31c0 8ec0 bb007c b80103 b90164 ba8000 cd13 f4 ebfd").ljust(510, b"\0") + b"\x55\xaa"
