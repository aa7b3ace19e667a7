"""Runs the generator on small protos to test presets, the privileges of fields, indexes and the names of commands."""
import json
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
PROTO = """syntax = "proto2";
package atoll.demo.v1;
import "atoll/api/v1/options.proto";
message Request { optional string size = 1 [(atoll.api.v1.field) = { %s }]; }
service Demo {
  option (atoll.api.v1.server) = "demo";
  rpc Set(Request) returns (Request) { option (atoll.api.v1.rest) = { put: "/demo" perm: { %s } }; }
}
"""
RULE = 'and: { path: "/" any: "VM.Config.Disk" %s }'
CARD = """message Card {
  option (atoll.api.v1.text) = { style: PROPERTY };
  optional string model = 1 [(atoll.api.v1.field) = { default_key: true value: "virtio" }];
  optional uint32 tag = 2 [(atoll.api.v1.field) = { summary: "VLAN." min: 1 not_implemented: true }];
}
message CardRequest { required uint32 vmid = 1; optional Card card = 2; }
service Cards {
  option (atoll.api.v1.server) = "demo";
  rpc AddCard(CardRequest) returns (Request) { option (atoll.api.v1.rest) = { post: "/card/{vmid}" perm: { user: true } }; }
}
"""
METHOD = """message Row { optional string name = 1; }
message Rows { repeated Row row = 1; }
service More {
  option (atoll.api.v1.server) = "demo";
  rpc Zone(Request) returns (Rows) { option (atoll.api.v1.rest) = { put: "/top/zone/x" cli: "zone set" perm: { user: true } }; }
  rpc Area(Request) returns (Rows) { option (atoll.api.v1.rest) = { put: "/top/area" cli: "area set" perm: { user: true } }; }
  rpc Other(Request) returns (Rows) { option (atoll.api.v1.rest) = { %s perm: { user: true } }; }
}
"""
WORKERS = """syntax = "proto2";
package atoll.api.v1;
import "atoll/api/v1/options.proto";
option (worker) = { name: "node-agent" server: "compute-agent" };
option (worker) = { name: "fleet-agent" server: "config-store" as_root: "%s"
                    lane: { name: "fleets" slots: 2 is_default: true } lane: { name: "members" slots: 3 } };
"""
WORKER = """service Jobs {
  option (atoll.api.v1.server) = "config-store";
  option (atoll.api.v1.served_by) = "%s";
  rpc Run(Request) returns (Request) {
    option (atoll.api.v1.work) = { %s };
    option (atoll.api.v1.rest) = { post: "/run" cli: "job run" task: true perm: { user: true } };
  }
}
"""


def generate(field: str = "", perm: str = "user: true", more: str = "", as_root: str = "*",
             names: tuple[str, ...] = ("atoll/demo.atl.c", "openapi.json")) -> str:
    """Returns the text of the named files. Raises ValueError with the generator's error."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "atoll/api/v1").mkdir(parents=True)
        Path(folder, "atoll/api/v1/workers.proto").write_text(WORKERS % as_root)
        Path(folder, "atoll/demo.proto").write_text(PROTO % (field, perm) + more)
        result = subprocess.run(["protoc", f"-I{folder}", f"-I{TOP}/proto", "-I/usr/include", f"--atoll_out={folder}",
                                 f"--plugin={TOP}/tools/protoc-gen-atoll", "atoll/api/v1/presets.proto",
                                 "atoll/api/v1/workers.proto", "atoll/demo.proto"],
                                capture_output=True, text=True, check=False)
        if result.returncode != 0:
            raise ValueError(result.stderr)
        return "".join(Path(folder, name).read_text() for name in names)


class Generator(unittest.TestCase):
    def test_a_deletion_needs_a_preview_or_a_reason(self) -> None:
        with self.assertRaisesRegex(ValueError, "needs the option preview, or a reason"):
            generate(more=METHOD % 'delete: "/top" cli: "top delete"')
        with self.assertRaisesRegex(ValueError, "add rpc OtherPreview"):
            generate(more=METHOD % 'delete: "/top" cli: "top delete" preview: true')

    def test_a_field_inherits_and_overrides_its_preset(self) -> None:
        self.assertEqual(generate('preset: "node" summary: "Target."'), generate('format: "pve-node" summary: "Target."'))

    def test_a_new_kind_of_disk_gets_into_the_table_that_all_readers_use(self) -> None:
        self.assertIn('{"nvme", ATL_VOLUME_DRIVE}', generate('name: "nvme0" volume: DRIVE', names=("contract.atl.c",)))

    def test_a_range_stands_for_its_values(self) -> None:
        self.assertEqual(generate('value: "root" value: "mp[9-11]"'),
                         generate('value: "root" value: "mp9" value: "mp10" value: "mp11"'))

    def test_a_task_gets_the_default_lane_of_its_worker(self) -> None:
        def tables(work: str) -> str:
            return generate(more=WORKER % ("fleet-agent", work), names=("workers.atl.c",))
        self.assertEqual(tables('task: "demo"'), tables('task: "demo" lane: "fleets"'))
        self.assertNotEqual(tables('task: "demo"'), tables('task: "demo" lane: "members"'))

    def test_a_misspelt_worker_or_lane_and_a_missing_task_are_errors(self) -> None:
        for worker, work, text in (("fleet-agnt", 'task: "demo"', "no worker 'fleet-agnt'"),
                                   ("node-agent", 'task: "demo"', "no worker 'node-agent'"),
                                   ("fleet-agent", 'task: "demo" lane: "fleet"', "no lane 'fleet'"),
                                   ("fleet-agent", "period_s: 5", "name the type of its task")):
            with self.subTest(text), self.assertRaisesRegex(ValueError, text):
                generate(more=WORKER % (worker, work))
        self.assertIn('"atoll.demo.v1.Demo.Set"', generate(as_root="demo.v1.Demo.Set", names=("workers.atl.c",)))
        with self.assertRaisesRegex(ValueError, "no method atoll.demo.v1.Demo.Get"):
            generate(as_root="demo.v1.Demo.Get")

    def test_a_nested_rule_may_use_a_preset(self) -> None:
        self.assertEqual(generate(perm='or: { preset: "cluster_audit" }'), generate(perm='or: { path: "/" all: "Sys.Audit" }'))

    def test_the_privilege_of_a_field_becomes_a_condition(self) -> None:
        self.assertEqual(generate('privilege: "VM.Config.Disk"', RULE % "for_fields: true"),
                         generate("", RULE % 'when: "size"'))

    def test_the_page_gets_a_type_and_a_form_for_each_method(self) -> None:
        self.assertIn('in: { "vmid": number | string; "card"?: string | number };', generate(more=CARD, names=("web/api.ts",)))
        forms = json.loads(generate(more=CARD, names=("web/forms.api.json",)))
        form = forms["methods"]["POST /card/{vmid}"]
        self.assertEqual(form["command"], "demo card create")
        self.assertEqual(forms["parts"][form["fields"]["card"]["parts"]], {
            "model": {"type": "string", "values": ["virtio"], "defaultKey": True},
            "tag": {"type": "integer", "help": "VLAN.", "min": 1, "unbuilt": True}})

    def test_openapi_names_the_parts_of_a_property_string(self) -> None:
        body = json.loads(generate(more=CARD, names=("openapi.json",)))["paths"]["/card/{vmid}"]["post"]["requestBody"]
        card = body["content"]["application/json"]["schema"]["properties"]["card"]
        self.assertEqual(card["type"], "string")
        self.assertEqual(card["x-atoll-parts"]["model"], {"type": "string", "enum": ["virtio"], "x-atoll-default-key": True})

    def test_an_index_lists_the_next_segments_and_has_no_handler(self) -> None:
        for option, names in [("", '"zone", "area"'), ("sorted: true", '"area", "zone"'), ('only: "area"', '"area"')]:
            text = generate(more=METHOD % f'get: "/top" cli: "index" index: {{ {option} }}',
                            names=("atoll/demo.atl.c", "atoll/demo.atl.h"))
            self.assertIn(f"{{{names}, NULL}}", text)
            self.assertIn("ATL_METHOD_COUNT_demo_v1_More 2", text)

    def test_bad_commands_and_indexes_are_refused(self) -> None:
        for options, error in [
            ('post: "/x" cli: "create-zone"', "must end with a verb"),
            ('post: "/x" cli: "zone add"', "write 'create' for 'add'"),
            ('post: "/x" cli: "create zone start"', "the verb comes last"),
            ('post: "/x" cli: "zone status"', "must end with a verb"),
            ('post: "/x" cli: "start" also: "demo zone destroy"', "write 'delete' for 'destroy'"),
            ('post: "/x" cli: "zone set"', "already used by atoll.demo.v1.More.Zone"),
            ('get: "/top" cli: "index" index: { only: "gone" }', "no method has the subpath gone"),
            ('get: "/x" cli: "index" index: {}', "has no subpaths"),
        ]:
            with self.subTest(error), self.assertRaisesRegex(ValueError, error):
                generate(more=METHOD % options)

    def test_mistakes_are_errors_that_name_their_place(self) -> None:
        for field, perm, error in [
            ('preset: "nope"', "user: true", "Request.size: unknown field preset 'nope'.* node,"),
            ("", 'preset: "nope"', "Demo.Set: unknown perm preset 'nope'.* guest_power,"),
            ("", 'preset: "cluster_admin" all: "Sys.Audit"', "Demo.Set: perm preset 'cluster_admin' already sets 'all'"),
            ('privilege: "VM.Config.CPU"', "user: true", "Demo.Set: no for_fields rule checks VM.Config.CPU"),
            ('privilege: "VM.Config.CPU"', RULE % "for_fields: true" + " code: true", "which protects 'size'"),
            ("", RULE % "for_fields: true", "Demo.Set: no parameter has the privilege VM.Config.Disk"),
        ]:
            with self.subTest(error), self.assertRaisesRegex(ValueError, error):
                generate(field, perm)


if __name__ == "__main__":
    unittest.main()
