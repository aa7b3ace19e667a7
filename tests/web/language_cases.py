"""The server's errors and warnings in Korean. Guest ids 7960 to 7969."""
from support.forms import FormCase


class Korean(FormCase):
    def setUp(self):
        super().setUp()
        self.page.set_setting("language", "ko")

    def store(self, path, text):
        self.env.atoll("store", "put", path, "-", "--force", "1", text_in=text)

    def test_a_validation_error_and_a_refusal(self):
        page = self.page
        self.make_vm(7960, protection=1)
        self.addCleanup(self.env.rest.put, self.env.path("qemu", 7960, "config"), protection=0)
        page.go("/guest/7960/options?edit=name")
        page.fill("form [name=name]", "a..b")
        page.click("form [type=submit]")
        page.find(".form-problems", "DNS 이름(영문자, 숫자, 하이픈). 입력한 값: 'a..b'")
        page.click(".form-problems summary")
        page.find(".form-problems [lang=en]", "value does not look like a DNS name")
        page.inspect("korean-validation")

        ask = "return fetch(arguments[0], {method: 'DELETE', headers: arguments[1]}).then((answer) => answer.json())"
        address = "/api2/json" + self.env.path("qemu", 7960)
        csrf = {"CSRFPreventionToken": page.run("return JSON.parse(localStorage['atoll.session']).csrf")}
        plain, coded = page.run(ask, address, csrf), page.run(ask, address, {**csrf, "Atoll-Codes": "1"})
        self.assertEqual(coded.pop("codes"), {plain["message"]: {"code": "vm-protected", "before": "", "values": ["7960"]}})
        self.assertEqual(coded, plain)

    def test_the_failure_of_a_task(self):
        self.make_vm(7961)
        self.env.rest.put(self.env.path("qemu", 7961, "config"), net0="virtio,bridge=nowhere")
        self.page.go("/guest/7961")
        self.page.press("시작", "#content")
        self.page.find(".notice.failed", "'nowhere' 브리지가 없습니다")
        self.page.shot("korean-task")

    def test_warnings_faults_and_services(self):
        page, node = self.page, self.env.name
        self.store(f"nodes/{node}/pveproxy-ssl.pem", "no certificate\n")
        self.addCleanup(self.env.rest.post, self.env.path("warnings"))
        self.addCleanup(self.store, f"nodes/{node}/pveproxy-ssl.pem", "")
        self.env.rest.post(self.env.path("warnings"))
        page.open("/")
        page.find(".risks", f"{node} 노드의 게이트웨이는 /etc/pve/nodes/{node}/pveproxy-ssl.pem 파일을 사용하지 않습니다. 'atoll")
        page.inspect("korean-warnings")

        self.store(f"nodes/{node}/host.fw", "[RULES]\nIN DROP -p tcp -dprot 22\n")
        self.addCleanup(self.store, f"nodes/{node}/host.fw", "[RULES]\n")
        page.set_setting("language", "ko")
        page.go(f"/node/{node}/firewall")
        page.find("#content", "'-dprot': 알 수 없는 옵션입니다")
        self.assertNotIn("unknown option", page.text("#content"))
        page.go(f"/node/{node}/services")
        page.find("td", "REST API와 웹 페이지")
