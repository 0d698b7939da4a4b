package problem

// runbooks has the alternatives and rare cases that a remedy omits.
var runbooks = map[Code]string{}

// Runbook returns the section of the manual with further advice, as a link below docs/, or "".
func (c Code) Runbook() string { return runbooks[c] }
