"""The entry of the installer. systemd starts it on the console, and again whenever it ends."""
import ctypes
import logging
import os
import signal
import termios
import time
from pathlib import Path

from . import probe, questions, unattended, uplink
from .commands import LOG, MEDIUM, run, settle
from .core import medium
from .core.machine import Refusal
from .screen import Back

RB_AUTOBOOT, RB_POWER_OFF = 0x01234567, 0x4321FEDC


def prepare_console() -> None:
    """Messages of the kernel and of systemd would overwrite the questions. A serial line has no size of its own."""
    Path("/proc/sys/kernel/printk").write_text("1\n", encoding="ascii")
    os.kill(1, signal.SIGRTMIN + 21)
    is_screen = probe.read_text(Path("/sys/class/tty/console/active")).split()[-1].removeprefix("tty").isdigit()
    os.environ["TERM"] = "linux"  # terminal programs understand its colours and keys
    os.environ["NCURSES_NO_UTF8_ACS"] = "1"
    run("stty", "--file=/dev/console", "sane", *([] if is_screen else ["rows", "24", "columns", "80"]))


def open_shell() -> None:
    print(f"\nThe log is {LOG}.\nThis is a shell. 'exit' starts the installer again, and 'reboot' restarts the machine.\n",
          flush=True)
    os.execvp("bash", ["bash", "--login"])


def shut_down(powers_off: bool) -> None:
    """The disks are unmounted. This starts no program, because the user may have removed the stick."""
    os.sync()
    termios.tcdrain(1)
    ctypes.CDLL(None).reboot(RB_POWER_OFF if powers_off else RB_AUTOBOOT)


def main() -> None:
    LOG.touch(0o600)
    logging.basicConfig(filename=LOG, level=logging.INFO, format="%(asctime)s %(message)s")
    answers = None
    try:
        prepare_console()
        settings = medium.Settings.from_text((MEDIUM / medium.SETTINGS).read_text(encoding="utf-8"))
        print(f"\nAtoll {settings.version}: looking for disks and network cards", flush=True)
        settle()
        uplink.start_dhcp()
        if settings.fetch_from and "atoll.unattended" in probe.read_text(Path("/proc/cmdline")).split():
            answers = unattended.fetch_answers(settings)
            unattended.install(answers, settings)
        else:
            questions.ask_and_install(settings)
        shut_down(answers is not None and answers.powers_off)
    except (Back, KeyboardInterrupt):
        print("\nThe installer was stopped.")
    except Exception as error:
        logging.exception("the installation has failed")
        print(f"\nThe installation has failed: {error if isinstance(error, (Refusal, OSError)) else repr(error)}", flush=True)
        if answers and answers.reboots_on_error:
            time.sleep(30)
            shut_down(False)
    open_shell()


if __name__ == "__main__":
    main()
