package steer

import "fmt"

// Identifiers of problems that involve more than one record; package steertxt defines the rest. They
// must not change, because users specify them to suppress warnings.
const (
	RuleSigned       = "steer-signed"
	RuleName         = "steer-name"
	RuleSeveral      = "steer-several"
	RuleShared       = "steer-shared"
	RuleDelegated    = "steer-delegated"
	RuleNoRecords    = "steer-no-records"
	RuleCNAMEOwner   = "steer-cname-owner"
	RuleOverlap      = "steer-overlap"
	RuleType         = "steer-type"
	RuleTooMany      = "steer-too-many"
	RuleNetTwice     = "steer-net-twice"
	RuleAddressTwice = "steer-address-twice"
	RuleSiteUnknown  = "steer-site-unknown"
	RuleCheckUnknown = "steer-check-unknown"
	RuleStepUnknown  = "steer-step-unknown"
	RuleWith         = "steer-with"
	RuleNoSite       = "steer-no-site"
	RuleLastResort   = "steer-last-resort"

	// RuleMisplaced is the warning for a misnamed steering record; see Misplaced.
	RuleMisplaced = "steer-misplaced"

	// Warnings that Compile always reports.
	RuleOtherType = "steer-other-type"
	RuleWeight    = "steer-weight"
	RuleSiteEmpty = "steer-site-empty"
	RuleStray     = "steer-stray"

	// Warnings that need Options.Advise.
	RuleTTL         = "steer-ttl"
	RuleShare       = "steer-share"
	RuleFloor       = "steer-floor"
	RuleOneFamily   = "steer-one-family"
	RuleOneCountry  = "steer-one-country"
	RuleFar         = "steer-far"
	RuleSiteNowhere = "steer-site-nowhere"
	RuleNoMatch     = "steer-no-match"
	RuleCoordinates = "steer-coordinates"
	RuleUnused      = "steer-unused"
	RuleBounce      = "steer-bounce"
	RuleSpan        = "steer-span"
	RuleNegative    = "steer-negative"
	RuleMySQLPort   = "steer-check-mysql"
	RuleCheckFit    = "steer-check-fit"
	RuleList        = "steer-list"
)

// notFound reports whether a kind of problem is about a name that no declaration has.
func notFound(rule string) bool {
	switch rule {
	case RuleSiteUnknown, RuleCheckUnknown, RuleStepUnknown, RuleNodeUnknown, RuleMapUnknown:
		return true
	}
	return false
}

// missing reports whether a kind of problem may be caused by a missing declaration.
func missing(rule string) bool {
	switch rule {
	case RuleNoSite, RuleWeight, RuleSiteEmpty, RuleStray:
		return true
	}
	return notFound(rule)
}

// some returns the start of a sentence about a list: "a is" or "a and 2 more are".
func some(list []string) string {
	if len(list) == 1 {
		return list[0] + " is"
	}
	return fmt.Sprintf("%s and %d more are", list[0], len(list)-1)
}
