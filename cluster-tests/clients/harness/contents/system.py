"""Properties, API keys and logins of administrators."""

import requests

from harness.node import PASSWORD


def set_up(run):
    mark = run.mark
    for key in ("lamp", "lamp.colour", "stove", "stove.heat", "stove.heat.most"):
        run.api("POST", "/system/properties", {"key": f"{key}{mark}" if "." not in key else key.replace(".", f"{mark}.", 1), "value": "grün"})
    run.api("PUT", f"/system/properties/lamp{mark}", {"key": f"lamp{mark}", "value": ""})
    run.api("DELETE", f"/system/properties/stove{mark}")
    run.api("POST", "/messages/users", {"body": "Maintenance at 22:00"})
    keys = {"portal": ["users:read", "rooms:write"], "agent": ["audit:read"], "gone": ["keys:read"]}
    for name, scopes in keys.items():
        body = {"name": name + mark, "scopes": scopes, "expires": None, "addresses": ["127.0.0.0/8"], "rate": {"requests": 9000, "seconds": 60}}
        run.secrets[name + mark] = run.api("POST", "/keys", body, own=True).json()["key"]
    del run.secrets[f"gone{mark}"]
    rotated = run.api("POST", f"/keys/agent{mark}/rotate", {"overlap": 0}, 200, own=True)
    run.secrets[f"agent{mark}"] = rotated.json()["key"]
    tag = run.api("GET", f"/keys/portal{mark}", own=True, headers={"If-None-Match": '""'}).headers["ETag"]
    changed = {"scopes": ["users:write", "rooms:read"], "expires": "2199-01-01T00:00:00Z"}
    run.api("PUT", f"/keys/portal{mark}", changed, own=True, headers={"If-Match": tag})
    run.api("DELETE", f"/keys/gone{mark}", own=True)
    node = next(run.nodes)
    form = {"name": "admin", "password": PASSWORD}
    entered = requests.post(f"{node.url}/console/login", data=form, headers={"Origin": node.url}, allow_redirects=False, timeout=60)
    assert entered.status_code == 303, entered.text
