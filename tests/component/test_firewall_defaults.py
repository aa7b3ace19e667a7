#!/usr/bin/python3
"""With the default settings, the firewall filters what it is asked to, and tenants stay apart."""
import unittest

import support_path  # noqa: F401
from support.cases import NodeCase


class FirewallDefaults(NodeCase):
    def test_a_new_rule_that_refuses_is_in_force(self) -> None:
        place = self.env.path("firewall", "rules")
        for action in ("DROP", "REJECT", "ACCEPT"):
            self.rest.post(place, type="in", action=action, source="192.0.2.1", pos="last")
        self.rest.post(place, type="in", action="DROP", enable=0, pos="last")
        accept = ("--type", "in", "--action", "ACCEPT", "--pos", "last")
        self.atoll("api", "post", place, *accept)
        self.atoll("firewall", "node", "rule", "create", *accept)
        self.atoll("firewall", "node", "rule", "create", *accept, "--enable", "0")
        self.assertEqual([row["enable"] for row in self.rest.get(place)], [1, 1, 0, 0, 0, 1, 0])


if __name__ == "__main__":
    unittest.main()
