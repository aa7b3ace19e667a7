"""Runs the unit tests of the page, services/web/tests/*.test.ts, in the browser."""
import pathlib
import subprocess

from support.browser import STAGE, BrowserCase


class Core(BrowserCase):
    def test_units(self) -> None:
        files = sorted(path.name for path in pathlib.Path(STAGE, "tests").glob("*.test.ts"))
        entry = "".join(f"import './tests/{name}';" for name in files) + "export { runTests } from './tests/check';"
        bundle = subprocess.run(["node_modules/esbuild/bin/esbuild", "--bundle", "--preserve-symlinks", "--global-name=units"],
                                input=entry, cwd=STAGE, stdout=subprocess.PIPE, text=True, check=True).stdout
        results = self.page.run(bundle + "return units.runTests()")
        self.assertGreaterEqual(len(results), max(1, len(files)))
        self.assertEqual([f"{name}: {failure}" for name, failure in results if failure], [])
