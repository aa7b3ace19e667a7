#!/usr/bin/python3
"""Backup stores in the buckets of Ceph's radosgw."""
import unittest

import support_path  # noqa: F401
from support import s3, s3_cases
from support.skips import require_programs


class Radosgw(s3_cases.ProviderCases):
    kind = s3.Radosgw


if __name__ == "__main__":
    require_programs("radosgw")
    s3.enter()
    unittest.main()
