"""Prints pyspf's result for each domain on the standard input. The arguments are the resolver and the sender's address."""
import sys

import dns.resolver
import spf

resolver, sender = sys.argv[1:]
dns.resolver.default_resolver = dns.resolver.Resolver(configure=False)
dns.resolver.default_resolver.nameservers = [resolver]
dns.resolver.default_resolver.timeout = 20

for line in sys.stdin:
    domain = line.strip()
    result, _ = spf.check2(sender, "postmaster@" + domain, domain, querytime=60)
    print(result, flush=True)
