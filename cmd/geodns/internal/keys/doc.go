// Package keys has the commands that manage keys and tokens: dnssec, tsig, fleet, seal, unseal and api.
package keys
