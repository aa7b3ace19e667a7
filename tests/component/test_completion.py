#!/usr/bin/python3
"""The completion script in an interactive bash. A function stands for `atoll`, offers one name and prints its arguments."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import support_path  # noqa: F401
from support.paths import binary

STAND_IN = """atoll() {
    if [[ $1 != __complete ]]; then printf '%s\\n' "$@" >arguments
    elif [[ $NAME == "${@: -1}"* ]]; then printf '%s\\n' "$NAME"
    fi
}
"""


class Completion(unittest.TestCase):
    def complete(self, name: str, keys: str) -> list[str]:
        """Types the keys after `atoll show`, and returns the arguments that the command gets."""
        with tempfile.TemporaryDirectory() as folder:
            script = subprocess.run([binary("atoll"), "completion", "bash"], capture_output=True, text=True, check=True).stdout
            Path(folder, "rc").write_text(STAND_IN + script, encoding="utf-8")
            environment = {"PATH": os.environ["PATH"], "NAME": name, "TERM": "dumb", "HISTFILE": "", "INPUTRC": "/dev/null",
                           "LANG": "C.UTF-8"}
            subprocess.run(["script", "-qec", "bash --noprofile --rcfile rc -i", "/dev/null"], cwd=folder, env=environment,
                           input=f"atoll show {keys}\nexit\n".encode(), stdout=subprocess.DEVNULL, timeout=60, check=True)
            self.assertEqual(sorted(os.listdir(folder)), ["arguments", "rc"])
            return Path(folder, "arguments").read_text(encoding="utf-8").splitlines()[1:]

    def test_a_name_arrives_as_one_argument_and_nothing_in_it_runs(self) -> None:
        for name in ("x$(touch${IFS}ran)@pve", "x`touch ran`", "x;touch ran", "x>ran", "x'a\"b\\c", "x@pve!token", "x{a,b}",
                     "xü y"):
            with self.subTest(name=name):
                self.assertEqual(self.complete(name, "x\t"), [name])
        self.assertEqual(self.complete("r*", "r\t"), ["r*"])

    def test_a_word_goes_on_after_separators_and_escapes(self) -> None:
        for name, typed in (("admin@pve", "admin@"), ("admin@pve", "admin@p"), ("local:iso/a $(b).iso", "local:"),
                            ("local:iso/a $(b).iso", "local:iso/a\\ \\$"), ("a=b:c d", "a=b:"), ("local:a b", "'local:a"),
                            ("local:a b;c", 'local:"a ')):
            with self.subTest(typed=typed):
                self.assertEqual(self.complete(name, typed + "\t"), [name])

    def test_an_open_quote_gets_no_name_that_it_would_not_protect(self) -> None:
        self.assertEqual(self.complete("x$(touch ran)", '"x\t"'), ["x"])
        self.assertEqual(self.complete("x';touch ran;'", "'x\t'"), ["x"])


if __name__ == "__main__":
    unittest.main()
