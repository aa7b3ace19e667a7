"""Runs every fuzzer with a printed seed. A crash keeps its input."""
import concurrent.futures
import os
import random
import tempfile
import time
from pathlib import Path

from build import JOBS, build_dir
from changes import all_files
from report import TOP, Report, run_logged

# Compared values include addresses, and the clock decides when libFuzzer reads its folder again.
REPEATABLE = ["-use_cmp=0", "-use_memmem=0", "-reload=0"]
SLOW = ("fuzz_pve_plan", "fuzz_firewall")  # they get a quarter of the runs, to fit into the gate


def recorded_inputs(name: str) -> list[str]:
    """The files in any folder corpus/NAME. Given a folder, libFuzzer would take the order of the file system."""
    return [path for path in all_files() if f"/corpus/{name}/" in path]


def run_one(report: Report, program: Path, options: list[str], corpora: str) -> tuple[int, str, float]:
    corpus, kept = Path(corpora, program.name), Path(report.log_dir, "fuzz-crashes", program.name)
    for folder in (corpus, kept):
        folder.mkdir(parents=True, exist_ok=True)
    seeds = [f"-seed_inputs={','.join(inputs)}"] if (inputs := recorded_inputs(program.name)) else []
    command = [str(program), *options, *seeds, "-rss_limit_mb=2048", "-print_final_stats=1", f"-artifact_prefix={kept}/",
               str(corpus)]
    begin = time.monotonic()
    code, why = run_logged(command, report.log_path(program.name), 3600)
    return code, f"{why}; input kept in {os.path.relpath(kept, TOP)}", time.monotonic() - begin


def run_fuzzers(report: Report, seed: int | None, runs: int = 0, seconds: int = 0) -> None:
    """Gives each fuzzer `runs` inputs, starting from the recorded ones. Or all share `seconds`, and keep their corpora."""
    programs = sorted(Path(build_dir("dev"), "fuzz").glob("fuzz_*"))
    if not programs:
        report.add("fuzz", False, 0, why="build/dev/fuzz has no fuzzer")
        return
    seed = seed or random.randrange(1, 2**31)
    share = max(2, seconds * int(JOBS) // len(programs))

    def options_of(program: Path) -> list[str]:
        if not runs:
            return [f"-seed={seed}", f"-max_total_time={share}", "-timeout=10"]
        return [f"-seed={seed}", f"-runs={runs // 4 if program.name in SLOW else runs}", "-timeout=120", *REPEATABLE]

    report.say(f"        {len(programs)} fuzzers, {f'{runs} runs' if runs else f'{share} s'} each, seed {seed}")
    with tempfile.TemporaryDirectory() as empty, concurrent.futures.ThreadPoolExecutor(int(JOBS)) as pool:
        corpora = empty if runs else build_dir("fuzz-corpus")
        results = pool.map(lambda program: run_one(report, program, options_of(program), corpora), programs)
        for program, (code, why, took_s) in zip(programs, results):
            report.add(f"fuzz.{program.name}", code == 0, took_s, report.log_path(program.name), why)
