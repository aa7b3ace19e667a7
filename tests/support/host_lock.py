"""The lock that all testbeds and labs of this machine share."""
import contextlib
import fcntl
import os
from collections.abc import Iterator


@contextlib.contextmanager
def host_lock() -> Iterator[None]:
    """Hold it from the search for free links or ports until they are in use."""
    folder = os.open("/run", os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)
        yield
    finally:
        os.close(folder)
