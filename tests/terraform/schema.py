"""Prints the schema of the AWS provider as JSON: only the resources and data sources that are named as arguments.

The provider itself takes over a gigabyte, so only the suite `terraform` installs it. Its generated Python bindings have
every argument with its type. They are read as text from the wheel, not imported.

    schema.py WHEEL aws_instance data.aws_ami ...
"""

import ast
import json
import re
import sys
import zipfile

# Arguments of Terraform and of the bindings, not of the provider.
META = {"self", "scope", "id_", "connection", "count", "depends_on", "for_each", "lifecycle", "provider", "provisioners"}
PLAIN = {"builtins.str": "string", "builtins.bool": "bool", "jsii.Number": "number"}


def kind(text):
    """The type of an argument: ("string", None), or ("block", CLASS) and ("blocks", CLASS)."""
    nested = re.search(r"['\"](\w+)['\"]", text)
    if nested:
        return ("blocks" if "typing.Sequence" in text else "block"), nested[1]
    found = next((PLAIN[name] for name in PLAIN if name in text.replace("typing.Mapping[builtins.str, ", "")), "string")
    if "typing.Mapping" in text or "StringMap" in text:
        return ["map", found], None
    if "typing.Sequence" in text or "typing.List" in text:
        return ["list", found], None
    return found, None


def arguments(classes, name, depth=0):
    """Attributes and blocks of a class, from the parameters of its constructor."""
    init = next(f for f in classes[name].body if isinstance(f, ast.FunctionDef) and f.name == "__init__")
    documented = ast.get_docstring(init) or ""
    attributes, blocks = {}, {}
    for parameter, default in zip(init.args.kwonlyargs, init.args.kw_defaults):
        if parameter.arg in META:
            continue
        line = re.search(rf":param {parameter.arg}: (.*)", documented)
        # Some names are reserved in other languages: the link has the provider's.
        own = re.search(r"#(\w+) ", line[1]) if line else None
        own = own[1] if own else parameter.arg
        of, nested = kind(ast.unparse(parameter.annotation))
        if nested and nested in classes:
            if depth < 6:
                inner = arguments(classes, nested, depth + 1)
                blocks[own] = {"single": of == "block", "required": default is None, **inner}
        else:
            attributes[own] = {"type": of, "required": default is None}
    return {"attributes": attributes, "blocks": blocks}


def schema(bindings, resource):
    is_data = resource.startswith("data.")
    name = resource.removeprefix("data.").removeprefix("aws_")
    module = ("data_aws_" if is_data else "") + name
    try:
        text = bindings.read(f"cdktf_cdktf_provider_aws/{module}/__init__.py").decode()
    except KeyError:
        sys.exit(f"the AWS provider has no {resource}")
    tree = ast.parse(text)
    classes = {node.name: node for node in tree.body if isinstance(node, ast.ClassDef)}
    main = next(node.name for node in tree.body if isinstance(node, ast.ClassDef))
    found = arguments(classes, main)
    # What can be read, and not set, are the other properties.
    for member in classes[main].body:
        if isinstance(member, ast.FunctionDef) and member.returns and not member.name.endswith("_input"):
            is_property = any("getter" in ast.unparse(d) or ast.unparse(d) == "builtins.property" for d in member.decorator_list)
            known = member.name in found["attributes"] or member.name in found["blocks"]
            of, _ = kind(ast.unparse(member.returns))
            if is_property and not known and not member.name.isupper():
                found["attributes"][member.name] = {"type": of, "computed": True}
    return found


def main():
    bindings = zipfile.ZipFile(sys.argv[1])
    json.dump({name: schema(bindings, name) for name in sys.argv[2:]}, sys.stdout, indent=1, sort_keys=True)


main()
