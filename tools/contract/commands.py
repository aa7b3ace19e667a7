"""Names the command of each method, and enforces the grammar `NOUN [OBJECT...] VERB`, as in `sdn zone create`."""
import re
from typing import Any

from errors import ContractError

# Each meaning has one verb. Add a verb only for a new kind of action.
VERBS = set("""list show create set delete accept
    admit apply arm assign attach authorize backup blank cancel check clone compile confirm connect console copy deactivate
    disable disarm discard download drain dump edit empty enable enroll exec explain export extend follow forget freeze fsck
    fstrim gc import in init install invite issue join launch leave lock login logout migrate monitor mount move open order
    out pause ping power preview prove prune publish pull purge push put read reboot receive recover refresh regenerate
    rehearse reload relocate renew repair replace rescan reset resize restart restore resume retry return revoke rollback
    run scale scan scrub send setup shell shutdown simulate start stop suspend sync template test thaw transact undo unlink
    unlock unmount upgrade upload verify wake watch wipe write""".split())
VERBS |= {"pve"}  # in `import pve` and `export pve`, the noun is the verb
SYNONYMS = {"add": "create", "new": "create", "get": "show", "update": "set", "change": "set", "modify": "set",
            "remove": "delete", "destroy": "delete", "revert": "discard"}
# A command that only reads may end with the name of a report instead: `vm status`.
REPORTS = set("""balance changelog config cpusets df graph health index journal log netstat pending plan prometheus report
    showcmd smart status syslog tree version why""".split())
# The command line calls these by itself.
INTERNAL = {"LocalAssertion", "AddAuditEntry"}
# A site exists before this command, so nobody creates it. An update replaces guests or their software, which `set` never does.
# Other tools for Kubernetes also name this command after its file.
EXCEPTIONS = {"site add", "fleet update", "lxc update", "kubernetes kubeconfig"}
SHORT_NOUNS = {"qemu": "vm", "lxc": "ct"}


def words_of(camel_case: str) -> list[str]:
    return [word.lower() for word in re.findall(r"[A-Z][^A-Z]*", camel_case)]


def noun_of(method: Any) -> str:
    """The noun is the area of the proto. A method without a path takes the name of its service."""
    _, area, *_, service = method.service.full_name.split(".")
    return str(area) if method.path is not None else "-".join(words_of(service))


def default_words(name: str, noun: str) -> str:
    """Turns the name of a method round: CreateSyncJob gives `sync-job create`, and ListPools of `pool` gives `list`."""
    verb, *rest = words_of(name)
    verb, thing = SYNONYMS.get(verb, verb), "-".join(rest)
    thing = thing.removesuffix("s") if verb == "list" else thing
    if verb == "show" and thing in REPORTS:
        return thing
    return verb if thing in ("", noun) else f"{thing} {verb}"


def command_of(method: Any) -> str | None:
    """Returns the noun and the words of the method's command, or None if it has no command."""
    if method.service.full_name.startswith("atoll.test.") or method.name in INTERNAL:
        return None
    if method.path is None and "cli" not in method.callers:
        return None
    noun = noun_of(method)
    return f"{noun} {(method.rest is not None and method.rest.cli) or default_words(method.name, noun)}"


def for_people(command: str) -> str:
    noun, words = command.split(" ", 1)
    return f"{SHORT_NOUNS.get(noun, noun)} {words}"


def find_fault(command: str, may_report: bool) -> str | None:
    if not re.fullmatch(r"[a-z0-9-]+( [a-z0-9]+(-[a-z0-9]+)*){1,4}", command):
        return "it needs a noun and one to four words in lower case"
    if command in EXCEPTIONS:
        return None
    _, *things, verb = command.split()
    if verb in SYNONYMS:
        return f"write '{SYNONYMS[verb]}' for '{verb}'"
    if verb not in VERBS and not (may_report and verb in REPORTS):
        return f"it must end with a verb of tools/contract/commands.py, and '{verb}' is none"
    for thing in things:
        if thing.split("-")[0] in {"list", "show", "create", "set", "delete", *SYNONYMS} and thing != "update":
            return f"the verb comes last, but '{thing}' begins with one"
    return None


def check(methods: list[Any]) -> None:
    """Refuses a name outside the grammar, a name that is used twice, and one with which another begins."""
    owners: dict[str, str] = {}
    for method in methods:
        names: list[str | None] = [method.command, method.rest.also if method.rest is not None else None]
        for command in filter(None, names):
            if fault := find_fault(command, method.verb in ("get", None)):
                raise ContractError(f"{method.full_name}: bad command '{command}': {fault}; set the option cli")
            if (owner := owners.setdefault(command.replace("-", " "), method.full_name)) != method.full_name:
                raise ContractError(f"{method.full_name}: the command '{command}' is already used by {owner}")

    # The words after the shorter command could be its arguments. No object is called "index".
    commands = {method.command for method in methods if method.command is not None}
    for command in commands:
        words = command.split()
        for start in (" ".join(words[:count]) for count in range(2, len(words))):
            if start in commands and words[-1] != "index":
                raise ContractError(f"the command '{command}' begins with the command '{start}'")
