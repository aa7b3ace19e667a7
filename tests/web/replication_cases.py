"""The replication jobs. Uses the guest id 7950."""
from support.browser import BrowserCase
from support.wait import wait_for_api

VMID = 7950
JOB = f"{VMID}-0"


class ReplicationCases(BrowserCase):
    def test_replication_shows_a_failed_job_and_removes_it(self) -> None:
        rest, page = self.env.rest, self.page
        rest.wait(rest.post(self.env.path("qemu"), vmid=VMID, name="copied", memory=64))
        self.addCleanup(lambda: rest.wait(rest.delete(self.env.path("qemu", VMID))))
        page.open(f"/guest/{VMID}/replication")
        page.press("Add")
        page.find(".note", "needs a second node")
        page.inspect("replication-add")

        # A single node has no valid target, so the job enters the file directly.
        self.env.atoll("store", "put", "replication.cfg", "/dev/stdin", text_in=f"local: {JOB}\n\ttarget gone\n")
        wait_for_api("the failed run", 60, lambda: rest.get(self.env.path("replication", JOB, "status"))["fail_count"])
        for address in (f"/guest/{VMID}/replication", f"/node/{self.env.name}/replication", "/replication"):
            page.open(address)
            page.find("td", "node 'gone' is not in the cluster")
        page.inspect("replication")
        page.open(f"/replication?action=log&for={JOB}")
        page.find("p", "has not run on this node")
        rest.delete(f"/cluster/replication/{JOB}")
        wait_for_api("the removal", 60, lambda: rest.get("/cluster/replication") == [])
