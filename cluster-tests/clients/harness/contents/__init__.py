"""What a server can have stored, one file for each subject.

The functions take a `Contents` of run.py, and leave something of every kind behind.
"""

from harness.node import DOMAIN

SERVICE = f"conference.{DOMAIN}"
MUC = "http://jabber.org/protocol/muc"
VCARD = "<vCard xmlns='vcard-temp'><FN>{}</FN><NICKNAME>grün</NICKNAME></vCard>"
PEOPLE = ("ann", "bob", "cid", "dee", "eve", "gil", "ivy")
# Messages wait for them.
AWAY = ("eve", "gil")
