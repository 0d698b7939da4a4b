package resolver

// Outcome classifies the result of a query for metrics and geodns explain.
type Outcome uint8

// Possible values of Outcome.
const (
	Answered     Outcome = iota // matching records were found
	NoData                      // the name exists, the type doesn't (RFC 2308 2.2)
	NXDomain                    // the name doesn't exist (RFC 2308 2.1)
	Referral                    // delegated (RFC 1034 4.3.2 3b)
	Outside                     // an alias points outside the zone
	Loop                        // an alias chain loops or is too long
	TooLong                     // a DNAME produced a name that is too long (RFC 6672 2.2)
	NotOurs                     // the name is not in any served zone
	NotReady                    // the zone is known, but can't be served now
	BadClass                    // the query class is not supported
	NoTransfer                  // an AXFR or IXFR request was rejected
	NotAllowed                  // NOTIFY, UPDATE, or a query for a steering record in a signed zone
	BadKey                      // signed with an unknown key
	Chaos                       // a query for the server's identity (RFC 4892)
	NoWriter                    // no writable node is known (role=writable)
	BadPolicy                   // the failover policy in a copy failed to compile
	NoListedSite                // only=yes: the client's sites have nothing to give
	NoSignature                 // the signature table of a failover or of only=yes is missing or has expired
	Unresolved                  // the addresses of an ALIAS are not known yet
	Outcomes     = iota         // the number of outcomes
)

// String returns the name used for the outcome in metrics and geodns explain.
func (o Outcome) String() string {
	return [...]string{
		"answer", "nodata", "nxdomain", "referral", "outside", "loop", "too-long", "not-ours",
		"not-ready", "bad-class", "no-transfer", "not-allowed", "bad-key", "chaos",
		"no-writer", "invalid-policy", "no-listed-site", "no-signature", "alias-unresolved",
	}[o]
}
