"""Reads the tables that only the C code has: privileges, built-in roles, and the descriptions of formats."""
import ast
import operator
import re
from collections.abc import Callable

from ..errors import ManualError

ROLES_FILE = "common/pure/access/roles.c"
FORMATS_FILE = "common/pure/formats/format.c"
STRING = r'"(?:[^"\\]|\\.)*"'
OPERATORS: dict[type, Callable[[int, int], int]] = {ast.BitOr: operator.or_, ast.BitAnd: operator.and_,
                                                    ast.LShift: operator.lshift, ast.Sub: operator.sub}


def parse(expression: str) -> ast.expr:
    """C and Python agree on these expressions once the casts are gone."""
    try:
        return ast.parse(" ".join(expression.replace("(atl_privs)", "").split()), mode="eval").body
    except SyntaxError:
        raise ManualError(f"{ROLES_FILE}: cannot read the expression {expression.strip()}") from None


def evaluate(node: ast.expr, macros: dict[str, str], symbols: list[str]) -> int:
    match node:
        case ast.Constant(value=int(number)):
            return number
        case ast.Name(id="PRIVILEGE_COUNT"):
            return len(symbols)
        case ast.Name(id=name) if name in macros:
            return evaluate(parse(macros[name]), macros, symbols)
        case ast.Call(func=ast.Name(id="BIT"), args=[ast.Name(id=symbol)]) if symbol in symbols:
            return 1 << symbols.index(symbol)
        case ast.UnaryOp(op=ast.Invert(), operand=operand):
            return ~evaluate(operand, macros, symbols)
        case ast.BinOp(left=left, op=op, right=right) if type(op) in OPERATORS:
            return OPERATORS[type(op)](evaluate(left, macros, symbols), evaluate(right, macros, symbols))
    raise ManualError(f"{ROLES_FILE}: cannot evaluate {ast.unparse(node)}")


def read_roles(source: str) -> tuple[list[str], dict[str, list[str]]]:
    """Returns all privileges, and the privileges of each built-in role."""
    source = re.sub(r"/\*.*?\*/|\\\n", "", source, flags=re.S)
    names = dict(re.findall(r'\bX\((\w+), "([\w.]+)"\)', source))
    macros = dict(re.findall(r"^#define (\w+) +(.*)$", source, flags=re.M))
    table = re.search(r" roles\[\] = \{(.*?)\n\};", source, flags=re.S)
    rows = re.findall(r'\{"(\w+)",([^,]+),\s*(?:true|false)\}', table[1]) if table else []
    if not table or not names or not rows or len(rows) != table[1].count("{"):
        raise ManualError(f"{ROLES_FILE}: cannot read the tables of privileges and roles")
    masks = {role: evaluate(parse(expression), macros, list(names)) for role, expression in rows}
    privileges = list(names.values())
    return privileges, {role: [name for bit, name in enumerate(privileges) if mask >> bit & 1] for role, mask in masks.items()}


def read_formats(source: str) -> dict[str, str]:
    """Returns the description of each format, as error messages give it."""
    for name, text in re.findall(rf"^#define (\w+) ({STRING})$", source, flags=re.M):
        source = source.replace(f", {name}}}", f", {text}}}")
    rows = re.findall(rf'^    \{{"([\w-]+)",(?:{STRING}|[^"}}])*?,\s*((?:{STRING}\s*)+)\}},', source, flags=re.M)
    return {name: ast.literal_eval(f"({literal})") for name, literal in rows}
