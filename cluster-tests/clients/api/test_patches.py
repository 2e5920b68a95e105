"""Merge patches at several nodes. The rules of a single patch are tested in process."""

import concurrent.futures


def test_concurrent_patches_at_all_nodes_survive_without_a_retry(cluster):
    assert cluster[0].api("PATCH", "/rooms/tea", own=True, json={}, headers={"If-None-Match": "*"}).ok
    names = [f"user{number}" for number in range(60)]

    def add(number):
        patch = {"affiliations": {names[number]: "member"}}
        return cluster[number % 3].api("PATCH", "/rooms/tea", own=True, json=patch).status_code

    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        statuses = set(pool.map(add, range(len(names))))

    assert statuses == {200}
    assert cluster[1].api("GET", "/rooms/tea", own=True).json()["affiliations"] == {"admin": "owner"} | dict.fromkeys(names, "member")
