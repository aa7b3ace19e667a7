"""The lines of a backup's log that monitors such as Checkmk parse. They are part of the API."""
import re

TIME = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d"
AMOUNT = r"(?!0\.0* ?[KMG])\d+(\.\d+)? ?[KMG]i?B"
LINES = {
    "started": rf"INFO: Backup started at {TIME}",
    "archive": r"INFO: creating vzdump archive '/.+'",
    "written": rf"INFO: Total bytes written: [1-9]\d* \({AMOUNT}, {AMOUNT}/s\)",
    "transferred": rf"INFO: transferred {AMOUNT} in [1-9]\d* seconds \({AMOUNT}/s\)",
    "size": rf"INFO: archive file size: {AMOUNT}",
    "finished": r"INFO: Finished Backup of VM \d+ \(\d\d:\d\d:\d\d\)",
    "ended": rf"INFO: Backup finished at {TIME}",
    "error": r"ERROR: Backup of VM \d+ failed - .+",
    "failed": rf"INFO: Failed at {TIME}",
}


def read_backups(log: str) -> dict[int, set[str]]:
    """Returns the kinds of lines that the log has for each guest."""
    found: dict[int, set[str]] = {}
    kinds: set[str] = set()
    for line in log.splitlines():
        if guest := re.match(r"(?:INFO: Starting|ERROR:) Backup of VM (\d+) ", line):
            kinds = found.setdefault(int(guest[1]), set())
        kinds |= {kind for kind, pattern in LINES.items() if re.fullmatch(pattern, line)}
    return found
