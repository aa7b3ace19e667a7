"""Builds partition tables, logical volumes and file systems in plain files. Nothing is mounted."""
import os
import struct
import subprocess
import uuid
import zlib
from pathlib import Path

MIB, SECTOR = 1 << 20, 512
LINUX_DATA = uuid.UUID("0fc63daf-8483-4772-8e79-3d69d8477de4")
SIZES_MIB = {"ext4": 8, "vfat": 4, "ntfs": 4, "btrfs": 16, "xfs": 300}


def make_file_system(kind: str, folder: Path) -> Path:
    """Returns an image beside the folder, with copies of its files. The folder must have no subfolders."""
    image = folder.with_name(f"{folder.name}.{kind}")
    with open(image, "wb") as file:
        file.truncate(SIZES_MIB[kind] * MIB)
    files = sorted(folder.iterdir())
    prototype = "none\n0 0\nd--755 0 0\n" + "".join(f"{file.name} ---644 0 0 {file}\n" for file in files) + "$\n"
    image.with_suffix(".proto").write_text(prototype)
    commands: dict[str, list[list[object]]] = {
        "ext4": [["/sbin/mke2fs", "-q", "-t", "ext4", "-d", folder, image]],
        "vfat": [["mformat", "-i", image, "-T", SIZES_MIB[kind] * 2048, "-h", 2, "-s", 32, "::"],
                 ["mcopy", "-i", image, *files, "::"]],
        "ntfs": [["/sbin/mkntfs", "-FQq", image], *(["/sbin/ntfscp", image, file, file.name] for file in files)],
        "btrfs": [["/sbin/mkfs.btrfs", "-q", "--mixed", "--rootdir", folder, image]],
        "xfs": [["/sbin/mkfs.xfs", "-q", "-p", image.with_suffix(".proto"), image]]}
    for command in commands[kind]:
        subprocess.run(list(map(str, command)), check=True, capture_output=True, env={**os.environ, "LC_ALL": "C.UTF-8"})
    return image


def write_at(disk: Path, offset: int, data: bytes) -> None:
    with open(disk, "r+b") as file:
        file.seek(offset)
        file.write(data)


def concatenate(disk: Path, parts: list[Path]) -> list[tuple[int, int]]:
    """Leaves 1 MiB free around each part. Returns the first sector and the number of sectors of each."""
    places, at = [], MIB
    with open(disk, "wb") as target:
        for part in parts:
            places.append((at // SECTOR, part.stat().st_size // SECTOR))
            with open(part, "rb") as source:
                while piece := source.read(MIB):
                    if piece != bytes(MIB):
                        os.pwrite(target.fileno(), piece, at)
                    at += MIB
            at += MIB
        target.truncate(at)
    return places


def mbr_sector(*entries: tuple[int, int, int]) -> bytes:
    return bytes(446) + b"".join(struct.pack("<4xB3xII", *entry) for entry in entries).ljust(64, b"\0") + b"\x55\xaa"


def write_mbr_disk(disk: Path, primary: Path, logical: Path) -> None:
    """The partitions get the numbers 1 and 5."""
    first, (start, count) = concatenate(disk, [primary, logical])
    write_at(disk, 0, mbr_sector((0x07, *first), (0x05, start - 2048, count + 2048)))
    write_at(disk, (start - 2048) * SECTOR, mbr_sector((0x8e, 2048, count)))


def write_gpt_disk(disk: Path, parts: list[Path]) -> None:
    table = b"".join(LINUX_DATA.bytes_le + uuid.uuid4().bytes_le + struct.pack("<QQ80x", start, start + count - 1)
                     for start, count in concatenate(disk, parts)).ljust(128 * 128, b"\0")
    last, name = disk.stat().st_size // SECTOR - 1, uuid.uuid4().bytes_le
    write_at(disk, 0, mbr_sector((0xee, 1, last)))
    for here, other, table_at in ((1, last, 2), (last, 1, last - 32)):
        rest = struct.pack("<4xQQQQ16sQIII", here, other, 34, last - 33, name, table_at, 128, 128, zlib.crc32(table))
        start = struct.pack("<8sII", b"EFI PART", 0x10000, 92)
        write_at(disk, here * SECTOR, start + struct.pack("<I", zlib.crc32(start + bytes(4) + rest)) + rest)
        write_at(disk, table_at * SECTOR, table)


def lvm_checksum(data: bytes) -> bytes:
    return struct.pack("<I", zlib.crc32(data, 0xf597a6cf ^ 0xffffffff) ^ 0xffffffff)


def make_physical_volume(group: str, volume: str, content: Path) -> Path:
    """Returns an LVM2 physical volume with one linear logical volume. The tools of LVM would need a block device."""
    image = content.with_suffix(".pv")
    (start, count), = concatenate(image, [content])
    extents, area = count * SECTOR // MIB, MIB - 4096
    text = f"""{group} {{
id = "{'g' * 32}" seqno = 1 format = "lvm2" status = ["READ", "WRITE"] extent_size = 2048 max_lv = 0 max_pv = 0
physical_volumes {{ pv0 {{ id = "{'p' * 32}" status = ["ALLOCATABLE"] pe_start = {start} pe_count = {extents} }} }}
logical_volumes {{ {volume} {{ id = "{'v' * 32}" status = ["READ", "WRITE", "VISIBLE"] segment_count = 1
segment1 {{ start_extent = 0 extent_count = {extents} type = "striped" stripe_count = 1 stripes = ["pv0", 0] }} }} }}
}}
contents = "Text Format Volume Group" version = 1
\0""".encode()
    label = struct.pack("<I8s32sQQQ16xQQ16xII", 32, b"LVM2 001", b"p" * 32, image.stat().st_size, MIB, 0, 4096, area, 2, 1)
    label = label.ljust(SECTOR - 20, b"\0")
    head = struct.pack("<16sIQQQQ4s", b" LVM2 x[5A%r0N*>", 1, 4096, area, SECTOR, len(text), lvm_checksum(text))
    head = head.ljust(SECTOR - 4, b"\0")
    write_at(image, SECTOR, struct.pack("<8sQ", b"LABELONE", 1) + lvm_checksum(label) + label)
    write_at(image, 4096, lvm_checksum(head) + head + text)
    return image
