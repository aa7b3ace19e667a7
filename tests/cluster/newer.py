"""Builds a newer version of Atoll for upgrade tests. It adds a method, a guest parameter and a status field."""
import os
import shutil
import subprocess

TOP = os.path.realpath(os.path.join(os.path.dirname(__file__), "..", ".."))
FOLDER = os.path.join(TOP, "build", "newer")
SOURCE = os.path.join(FOLDER, "src")
BUILD = os.path.join(FOLDER, "out")
VERSION = "99.0.0"

# file, current text, text in the newer version
EDITS = [
    ("CMakeLists.txt", " LANGUAGES C)\n", f" LANGUAGES C)\nset(PROJECT_VERSION {VERSION})\n"),
    # a method
    ("proto/atoll/node/v1/node.proto", "  rpc GetTime(", """  rpc GetNewer(GetVersionRequest) returns (GetVersionReply) {
    option (atoll.api.v1.rest) = {
      get: "/nodes/{node}/newer"
      summary: "Shows the version a node runs; only in the newer version."
      perm: { user: true }
    };
  }

  rpc GetTime("""),
    ("services/compute-agent/node/rpc_node.c", ".GetVersion = get_version,",
     ".GetVersion = get_version, .GetNewer = get_version,"),
    # a parameter of a guest
    ("proto/atoll/lxc/v1/lxc.proto", "message Config {\n", """message Config {
  optional string newer = 990 [(atoll.api.v1.field) = { summary: "A setting that older versions do not have." max_length: 40 }];
"""),
    # a field of the agents' status
    ("proto/atoll/store/v1/status.proto", "  optional uint32 cgroup_mode = 10;",
     "  optional string newer = 900;\n  optional uint32 cgroup_mode = 10;"),
    ("services/compute-agent/node/rpc_node.c", "    struct statvfs disk = {0};",
     "    struct statvfs disk = {0};\n    static char newer[] = \"newer\";\n    node->newer = newer;"),
]


def copy_tree():
    """Copies tracked files and new files that git does not ignore. Keeps their times, so that rebuilds are incremental."""
    listing = subprocess.run(["git", "-C", TOP, "ls-files", "-z", "--cached", "--others", "--exclude-standard"], check=True,
                             capture_output=True, text=True).stdout
    shutil.rmtree(SOURCE, ignore_errors=True)  # a header that has left the tree could hide another one
    for name in filter(None, listing.split("\0")):
        source, target = os.path.join(TOP, name), os.path.join(SOURCE, name)
        if os.path.isfile(source):
            os.makedirs(os.path.dirname(target), exist_ok=True)
            shutil.copy2(source, target)


def edit():
    for name, old, new in EDITS:
        path = os.path.join(SOURCE, name)
        with open(path, encoding="utf-8") as text:
            content = text.read()
        if content.count(old) != 1:
            raise SystemExit(f"{name}: {old!r} occurs {content.count(old)} times, not once: update tests/cluster/newer.py")
        with open(path, "w", encoding="utf-8") as out:
            out.write(content.replace(old, new))


def build():
    """Builds the newer version and returns its build folder."""
    copy_tree()
    edit()
    subprocess.run(["cmake", "--preset", "dev", "-S", SOURCE, "-B", BUILD], check=True, stdout=subprocess.DEVNULL, cwd=SOURCE)
    subprocess.run(["ninja", "-C", BUILD, "programs"], check=True, stdout=subprocess.DEVNULL)
    return BUILD
