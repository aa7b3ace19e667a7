#!/usr/bin/python3
"""atoll accepts each command that a document shows. The test has no node, so the commands have no effect.

The commands of a guide also name the same archives as the output that the guide shows.
"""
import concurrent.futures
import glob
import itertools
import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path

import transcript

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
ATOLL = os.path.join(TOP, "build", "release", "bin", "atoll")  # with sanitizers, a thousand starts take minutes
FOLDERS = ("*.md", "docs/*/*.md", "docs/internals/decisions/*.md", "deploy/*.md", "services/*/README.md", "tests/*.md")
# test_documents.py runs the blocks of ```sh, and test_guides.py those of ```console.
LINE = re.compile(r"^    (?:testbed exec n\d )?(atoll [a-z].*)$")
INLINE = re.compile(r"`(atoll [a-z][^`]*)`")
REMARK = re.compile(r"\s{2,}|\s#")  # a remark after a command
WRONG = 2  # atoll's exit code for a usage error
PLACE = re.compile(r"\b[A-Z]{4,}\b")  # a placeholder such as ADDRESS
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43 + "\n"
FILES = {"compose.yaml": "services: {web: {image: nginx}}\n",
         "id_ed25519.pub": SSH_KEY, "id_ed25519": "key\n", "atoll.keyring": "[client.atoll]\n",
         "token.txt": "root@pam!move=secret\n", "pve.tar.gz": "archive\n",
         "uri.txt": "otpauth://totp/a\n", "fullchain.pem": "chain\n", "privkey.pem": "key\n", "variables": "A=b\n",
         "key.txt": "key\n", "invitation.txt": "text\n"}  # the files that the examples name


def shown(text):
    """(command, whether it may be a part of one) of each line and of each mention within a sentence."""
    for line in text.splitlines():
        whole = LINE.match(line)
        if whole:
            said = REMARK.split(whole.group(1))[0]
            yield said, "|" in said
        for part in INLINE.findall(line):
            yield part, True


def commands(said):
    """Yields the arguments of each command in a line, and expands `add|remove`."""
    for one in re.split(r"; |&& ", said):
        words = shlex.split(one)[1:]
        yield from (list(words) for words in itertools.product(*(word.split("|") for word in words)))


def read(words, folder):
    environment = {**os.environ, "ATOLL_RUN_DIR": os.path.join(folder, "none")}
    done = subprocess.run([ATOLL, *words], input="a long password\n", capture_output=True, text=True, timeout=300,
                          check=False, cwd=folder, env=environment)
    return done.returncode, done.stderr.strip()


def is_known(words, folder, part):
    code, said = read(words, folder)
    if code == WRONG and part and ("is missing" in said or "which node?" in said or len(words) == 1):
        code, said = read([*words, "--help"], folder)
    if code == WRONG and any(PLACE.search(word) for word in words) and "Parameter verification failed" in said:
        return None
    return said if code == WRONG else None


class Words(unittest.TestCase):
    @staticmethod
    def found():
        for document in sorted(path for pattern in FOLDERS for path in glob.glob(os.path.join(TOP, pattern))):
            with open(document, encoding="utf-8") as text:
                for said, part in shown(text.read()):
                    for words in commands(said):
                        yield f"{os.path.relpath(document, TOP)}: atoll {' '.join(words)}", words, part

    def test_every_command_that_is_shown(self):
        found = list(self.found())
        self.assertGreater(len(found), 60)
        with tempfile.TemporaryDirectory() as folder, concurrent.futures.ThreadPoolExecutor(96) as pool:
            for name, text in FILES.items():
                with open(os.path.join(folder, name), "w", encoding="utf-8") as key:
                    key.write(text)
            answers = pool.map(lambda one: is_known(one[1], folder, one[2]), found)  # each waits for a node, a little
            for (where, _, _), answer in zip(found, answers):
                with self.subTest(where):
                    self.assertIsNone(answer)

    def test_a_wrong_one_is_noticed(self):
        with tempfile.TemporaryDirectory() as folder:
            for said in ("atoll ha disarm freeze twice", "atoll ha why --of vm:100", "atoll cluster witness put",
                         "atoll nothing", "atoll ha resource create vm:100 --max-restart"):
                for words in commands(said):
                    self.assertIsNotNone(is_known(words, folder, True), words)


class Examples(unittest.TestCase):
    def test_commands_name_the_values_that_the_output_shows(self) -> None:
        guides = {path.name: path.read_text("utf-8") for path in Path(TOP, "docs", "guides").glob("*.md")}
        self.assertTrue(transcript.read_steps(guides["backup-guests.md"]))
        for name, text in guides.items():
            with self.subTest(name):
                self.assertEqual(transcript.find_mismatched_values(text), [])

    def test_a_command_that_names_another_archive_is_noticed(self) -> None:
        old, new = (f"nas:backup/vzdump-lxc-101-2027_01_05-{time}.tar.zst" for time in ("11_30_00", "12_14_20"))
        cases = {"another than the list": (f"$ list\n{new}\n$ restore {old}\n", [old]),
                 "another than its own output": (f"$ list\n{old}\n{new}\n$ restore {old}\nrestoring '{new}'\n", [old]),
                 "one of the list": (f"$ list\n{old}\n{new}\n$ restore {old}\nrestoring '{old}'\n", []),
                 "no output shows one": (f"$ restore {old}\nTASK OK\n", [])}
        for name, (steps, mismatched) in cases.items():
            with self.subTest(name):
                self.assertEqual(transcript.find_mismatched_values(f"```console\n{steps}```\n"), mismatched)


if __name__ == "__main__":
    unittest.main(verbosity=2, warnings="ignore")
