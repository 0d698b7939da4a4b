"""Evaluates SPF records with pyspf, for TestSPFAgreesWithPySPF. All look-ups are answered from the input.

Each line of the input has "records", "domains" and "senders". Each line of the output has the verdicts by domain and sender.
"""
import json
import sys

import spf

# The records of every outside name. They allow some of the senders, which geodns cannot know.
OUTSIDE = {
    "TXT": ["v=spf1 ip4:192.0.2.2 -all"],
    "A": ["192.0.2.130"],
    "AAAA": ["2001:db8::2"],
    "MX": ["both.example"],
    "PTR": ["ptr.outside.invalid"],
}


def find(name, kind):
    if not name.endswith(".example"):
        return OUTSIDE[kind]
    if name + " CNAME" in records:
        return find(records[name + " CNAME"][0], kind)
    return records.get(name + " " + kind, [])


def look_up(name, kind, *_):
    convert = {"TXT": lambda text: [text.encode()], "MX": lambda host: (10, host)}.get(kind, str)
    return [((name, kind), convert(data)) for data in find(name, kind)]


def evaluate(domain, sender):
    query = spf.query(i=sender, s="user@" + domain, h="helo.outside.invalid")
    result, _, reason = query.check()
    return {"result": result, "reason": reason, "lookups": query.lookups}


spf.DNSLookup = look_up
for line in sys.stdin:
    world = json.loads(line)
    records = world["records"]
    print(json.dumps({d: {s: evaluate(d, s) for s in world["senders"]} for d in world["domains"]}))
