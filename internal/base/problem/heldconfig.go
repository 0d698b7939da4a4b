package problem

// HeldConfigError is the error of a reload whose configuration waits for a confirmation.
type HeldConfigError struct {
	Reason string // what the change would do
	Accept string // the command that applies it
}

func (e HeldConfigError) Error() string {
	return e.Reason + "; the configuration is held, and later commits wait too; correct it before the next restart, or accept it with " + e.Accept
}

// Describe returns the problem of a server whose configuration has the workflow w.
func (e HeldConfigError) Describe(w Workflow) Problem {
	p := Problem{Code: ReloadFailed, Held: true, Text: "the last reload is held, and later commits wait too: " + e.Reason}
	undo := w.Revert(w.Apply("undo the edit"))
	return p.Advise(undo+" before the next restart; only if the change is intended, run", e.Accept)
}
