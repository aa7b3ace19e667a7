#!/usr/bin/python3
"""Each option that a storage type accepts is read by the code that acts, and not only stored and shown."""
import pathlib
import re
import unittest

TOP = pathlib.Path(__file__).resolve().parents[3]
ONLY_VALIDATE = ("core/types.c", "rpc_config.c")
OTHERWISE = {"iscsiprovider": "each value but LIO is refused", "nowritecache": "warns",
             "prune-backups": "storage_retention_text() reads it by its name"}


class Options(unittest.TestCase):
    def test_each_accepted_option_has_a_reader(self) -> None:
        proto = (TOP / "proto/atoll/storage/v1/storage.proto").read_text()
        message = re.search(r"^message Config \{.*?^\}", proto, re.S | re.M)[0]
        accepted = (TOP / "common/pure/storage/storage_types.c").read_text()
        sources = [path for service in ("storage-agent", "storage-worker") for path in (TOP / "services" / service).rglob("*.c")
                   if path.parent.name != "tests" and not str(path).endswith(ONLY_VALIDATE)]
        read = set(re.findall(r"(?:settings|config|given|settings\([\w>-]*\))->(\w+?)_?\b",
                              "".join(path.read_text() for path in sources)))
        unread = set()
        for field, options in re.findall(r"optional \w+ (\w+?)_? = \d+(.*?);(?: +//[^\n]*)?$", message, re.S | re.M):
            key = next(iter(re.findall(r' name: "([^"]+)"', options)), field)
            if f'"{key}"' in accepted and field not in read:
                unread.add(key)
        self.assertEqual(unread, set(OTHERWISE))


if __name__ == "__main__":
    unittest.main(verbosity=2)
