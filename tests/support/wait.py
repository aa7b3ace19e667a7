"""Polling with a deadline. On a timeout wait_for fails the test, while wait_until returns the last, false result."""
from collections.abc import Callable
from typing import Any

from supervisor import wait_until

from .rest import ApiError

__all__ = ["wait_for", "wait_for_api", "wait_until"]


def wait_for(what: str, seconds: float, condition: Callable[[], Any], step: float | None = None,
             ignore: tuple[type[Exception], ...] = ()) -> Any:
    """Returns the first true result of condition(), or raises AssertionError. Exceptions in `ignore` mean "not yet"."""
    last_error = ""

    def attempt() -> Any:
        nonlocal last_error
        try:
            return condition()
        except ignore as error:
            last_error = f" (last error: {error})"
            return None

    value = wait_until(seconds, attempt, step)
    if not value:
        raise AssertionError(f"timed out after {seconds} s waiting for: {what}{last_error}")
    return value


def wait_for_api(what: str, seconds: float, condition: Callable[[], Any], step: float | None = None) -> Any:
    """Like wait_for, but a failed connection, an error reply or a missing field means "not yet"."""
    return wait_for(what, seconds, condition, step, ignore=(OSError, ApiError, KeyError))
