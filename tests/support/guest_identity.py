"""The identity of a guest, as its file has it."""
import re


def identity_in(text: str, vmid: int) -> str | None:
    """A file has at most one line, which names the guest's own id."""
    found = re.findall(r"^#atoll-identity(?::|%3A) (\d+) (\S+)$", text, re.M)
    if [int(number) for number, _ in found] not in ([], [vmid]):
        raise AssertionError(f"guest {vmid} has the lines {found}")
    return found[0][1] if found else None


def without_identity(text: str) -> str:
    return re.sub(r"^#atoll-identity: \d+ [0-9a-f]{32}\n", "", text, flags=re.M)
