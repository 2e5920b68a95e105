"""The console marks what comes from the directory, says why an account is locked, and offers nothing that would be refused."""

import re

import pytest

from directory import identity
from directory.groups import ADMIN_GROUP, group, sync
from directory.identity import delete, dn, user
from harness import console as forms
from harness.browser import WebBrowser
from harness.console import log_in
from harness.directory import PHOTO, VCARD, change, renew, use
from harness.rest import create_user
from harness.servers.slapd import OPEN, entry

pytestmark = pytest.mark.needs("slapd")


slapd, node = identity.slapd, identity.node
FORM = "directory-settings"


class DirectoryConsole(forms.Console):
    def page(self, path):
        answer = self.session.get(self.url + path)
        assert answer.status_code == 200, answer.text
        return re.search("<main.*</main>", answer.text, re.DOTALL)[0]

    def actions(self, path):
        """The forms of a page, and its link to the deletion."""
        return set(re.findall('(?:name="do" value="|&amp;do=)([a-z-]+)', self.page(path)))

    def value(self, path, element_id):
        """The text of a table cell, from this element on."""
        return text(re.search(f'id="{element_id}"[^>]*>(.*?)</td>', self.page(path))[1])

    def send(self, path, action, **fields):
        page = self.page(path)
        hidden = dict(re.findall('type="hidden" name="([^"]*)" value="([^"]*)"', page))
        answer = self.session.post(self.url + path.split("?")[0], data=hidden | {"do": action} | fields)
        assert answer.status_code == 200, answer.text
        return text(answer.text)


def text(html):
    return " ".join(re.sub("<[^>]*>", "", html).split())


@pytest.fixture
def console(node):
    return DirectoryConsole(node)


def test_users_show_their_source_and_why_they_are_locked(slapd, node, console):
    create_user(node, "bot")
    sync(slapd, node, delete("bob"), delete("cid"))
    for name in ("cid", "dee", "bot"):
        assert node.api("POST", f"/lockouts/{name}").status_code == 201
    assert {name: console.value("users", f"state-{name}") for name in ("ann", "bob", "cid", "dee", "bot")} == {
        "ann": "○ offline directory",
        "bob": "■ locked (removed from the directory) directory",
        "cid": "■ locked (by an administrator, and removed from the directory) directory",
        "dee": "■ locked (by an administrator) directory",
        "bot": "■ locked (by an administrator)",
    }
    assert "removed from the directory" in console.page("user?name=bob")
    offered = {name: console.actions(f"user?name={name}") & {"edit", "rename", "unlock", "delete"} for name in ("ann", "bob", "dee", "bot")}
    assert offered == {"ann": set(), "bob": {"delete"}, "dee": {"unlock"}, "bot": {"edit", "rename", "unlock", "delete"}}
    assert "delete" not in console.actions("user?name=ann&do=delete")


def test_a_disabled_account_says_so(slapd, node, console):
    account = {"objectClass": "user", "sAMAccountName": "off", "uid": "off", "cn": "off", "sn": "X", "userAccountControl": 514}
    sync(slapd, node, entry(dn("off"), **account))
    assert "locked (disabled or expired in the directory)" in console.value("users", "state-off")
    assert "unlock" not in console.actions("user?name=off")


def test_a_mapped_vcard_and_rights_from_a_group_cannot_be_removed(slapd, node, console):
    use(node, {"ldap.vcard-mapping": VCARD})
    sync(slapd, node, change(dn("ann"), jpegPhoto=PHOTO), group("Chiefs", "ann"))
    use(node, {ADMIN_GROUP: "Chiefs"})
    for tab, action in (("", "remove-avatar"), ("vcard", "delete-vcard"), ("published", "unpublish"), ("rights", "dismiss")):
        assert action not in console.actions(f"user?name=ann&tab={tab}")
    assert "edit-vcard" not in console.actions("user?name=ann&tab=vcard") and "<dt>Full name" in console.page("user?name=ann&tab=vcard")
    assert "urn:xmpp:avatar:data" in console.page("user?name=ann&tab=published")
    assert "remove ann from the group Chiefs" in text(console.page("user?name=ann&tab=rights"))
    assert "Chiefs directory" in text(console.page("user?name=ann&tab=groups"))


def test_groups_show_their_source_and_offer_only_sharing(slapd, node, console):
    assert node.api("POST", "/groups", json={"name": "Local", "members": ["ann"]}).status_code == 201
    sync(slapd, node, group("Sales", "ann", description="two\nlines"), group("Old", "bob"))
    sync(slapd, node, delete("Old"))
    names = ("Local", "Sales", "Old")
    assert [console.value("groups", f"source-{name}") for name in names] == ["", "directory", "removed from the directory"]
    local = {"add", "remove", "selection", "edit", "rename", "delete"}
    assert [console.actions(f"group?name={name}") for name in names] == [local, {"selection", "edit"}, {"edit", "delete"}]
    assert dn("Sales") in console.page("group?name=Sales")
    assert "was updated" in console.send("group?name=Sales", "edit", about="twolines", shared="on")
    assert node.api("GET", "/groups/Sales").json()["shared"]

    assert node.api("DELETE", "/system/properties/ldap.host").status_code == 200
    assert console.value("groups", "source-Sales") == "" and "add" in console.actions("group?name=Sales")


def test_the_directory_page_counts_what_the_sync_has_just_added(slapd, node, console):
    assert renew(node)["people"] == 5
    slapd.modify(OPEN, user("fay") + "\n" + group("Sales", "fay"))
    assert "6 users and 1 group are managed in the directory" in console.send("directory", "renew")


def test_save_tests_first_and_offers_to_save_anyway(node):
    admin = forms.Visitor(node)
    assert 'value="save-anyway"' not in admin.get(FORM).text
    wrong = {"ldap.adminDN": dn("ann"), "ldap.adminPassword": "wrong"}
    before = forms.stored(node, "ldap.adminDN")
    refused = admin.post(FORM, admin.form(FORM) | wrong | {"step": "save"})
    assert "Nothing was saved, because the test failed" in forms.text(refused) and "“Bind password”" in forms.text(refused)
    assert 'value="save-anyway"' in refused.text and forms.stored(node, "ldap.adminDN") == before
    saved = forms.text(admin.post(FORM, forms.Fields(refused.text).values | wrong | {"step": "save-anyway"}))
    assert "settings were saved" in saved and "To choose an administrator from the directory" in saved
    assert forms.stored(node, "ldap.adminDN") == dn("ann")


def test_wrong_attributes_get_warning_rows(slapd, node):
    sync(slapd, node, group("Sales", "ann"))
    admin = forms.Visitor(node)
    wrong = {"ldap.emailField": "mial", "ldap.groupMemberField": "uniqueMember", "ldap.groupSearchFilter": "(cn=Sales)"}
    answer = admin.post(FORM, admin.form(FORM) | wrong | {"step": "test"})
    rows = re.findall('aria-label="Warning".*?<td class="rest">(.*?)</td>', answer.text)
    assert "no user has an email address: check “Email attribute”" in rows
    assert "they have no members: check “Member attribute” (member, uniqueMember or memberUid)" in rows
    assert f"<h2>The test succeeded with {len(rows)} warnings</h2>" in answer.text
    saved = forms.text(admin.post(FORM, admin.form(FORM) | wrong | {"step": "save"}))
    assert f"settings were saved. The test gave {len(rows)} warnings" in saved


def test_the_help_has_examples_that_agree_with_the_manual(node):
    said = forms.text(forms.Visitor(node).get(FORM))
    for example in ("dc=corp,dc=example", "cn=hearth,cn=Users,dc=corp,dc=example", "(&(objectCategory=person)(objectClass=user))"):
        assert f"such as {example} in Active Directory" in said
    assert "organizationalPerson" not in said and "The password of the bind DN" in said


@pytest.mark.needs("chromium")
def test_an_error_names_and_marks_its_field(node):
    browser = WebBrowser()
    try:
        log_in(browser, node)
        browser.open(f"{node.url}/console/{FORM}")
        browser.type('[name="ldap.searchFilter"]', "((")
        browser.click("button[value=test]")
        browser.wait("return document.getElementById('result').innerText.includes('“User filter”')")
        assert browser.run("return Array.from(document.querySelectorAll('[aria-invalid]'), (field) => field.id)") == ["ldap.searchFilter"]
    finally:
        browser.close()
