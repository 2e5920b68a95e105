"""For each reason in the recording, the rows of docs/reference/openfire-differences.md that describe it."""

HARMLESS = "harmless: "

# A row is named by its first cell. A harmless reason needs none, but may have one.
# "unlisted" means that the page had no row when the recording was made.
ROWS = {
    "documented: Openfire answers 500": ["Invalid input", "Adding a user to a missing group", "A user's JID in place of the username"],
    "documented: a contact without a domain": ["A contact's JID without a domain"],
    "documented: a creation would weaken a room": ["`POST` with the name of an existing room"],
    "documented: a room keeps omitted fields": ["Omitted fields of an existing room"],
    "documented: an unknown value of a parameter": ["An unknown value of a parameter, such as `expandGroups=1` or `type=ALL`"],
    "documented: group admins": ["Adding or changing group admins"],
    "documented: joining a group needs an account": ["Adding a user who has no account to a group"],
    "documented: occupants are told of affiliations": ["Granting or revoking an affiliation, or banning"],
    "documented: omitted properties stay": ["`PUT` of a user without `properties`"],
    "documented: omitted shared stays": ["`PUT` of a group without `shared`"],
    "documented: rename": ["Renaming a user"],
    "documented: roster or vCard of an unknown user": ["Roster of an unknown user", "Invalid vCard, or a vCard for an unknown user"],
    "documented: shared in the list of groups": ["`shared` in the list of groups"],
    "documented: subject only on change": ["Room subject"],
    "harmless: Openfire skips a change for a member of an affiliated group": ["Changing the affiliation of a user who also has one through a group"],
    "harmless: a bare name or full JID in a room list": ["A name without a domain in a room's lists"],
    "harmless: a blank password is refused": ["A password that consists of spaces"],
    "harmless: a name in capitals or as a JID finds the user": [
        "A user's JID in place of the username",
        "Updating a user whose name differs in case between path and body",
    ],
    "unlisted: a one-sided subscription shows presence": ["A contact with `subscriptionType` 1 or 3 in only one of the two rosters"],
    "unlisted: leaving a group removes an admin": ["`DELETE /users/{username}/groups/{groupName}` for an admin of the group"],
}
