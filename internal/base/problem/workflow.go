package problem

// Workflow is how an edit reaches a server's files. Its methods are the only place that words this, because an edit on a
// server that pulls from git stops its pulls.
type Workflow string

const (
	InPlace Workflow = ""    // the operator edits the files on the server
	Pulled  Workflow = "git" // the server pulls the files
	// AnyWorkflow is for text that is written without knowing the server. Such text covers both workflows.
	AnyWorkflow Workflow = "any"
)

// Workflows has a server's workflow for each kind of file. Some servers pull only their zones.
type Workflows struct {
	Config Workflow `json:"config,omitempty"`
	Zones  Workflow `json:"zones,omitempty"`
}

// Apply completes an edit, such as "raise the limit", with the step that puts it in force.
func (w Workflow) Apply(edit string) string {
	switch w {
	case InPlace:
		return edit + " and run geodns reload"
	case Pulled:
		return edit + " in your clone and push"
	}
	return edit + " and run geodns reload (with git, edit your clone and push instead)"
}

// Steps is like Apply for an incident. It returns the words before a command, and the command's name.
func (w Workflow) Steps() (text, command string) {
	if w == Pulled {
		return "Make the edit in your clone, and push it. To apply it at once, run this on each server:", "pull"
	}
	return "Then run:", "reload"
}

// Redirect adds to a whole remedy where its edits belong, unless that is on the server.
func (w Workflow) Redirect(remedy string) string { return w.redirect(remedy, "files") }

func (w Workflow) redirect(remedy, files string) string {
	if w == Pulled {
		return remedy + "; edit " + files + " only in your clone, and push"
	}
	return remedy
}

// Update says how to bring a server's outdated files up to date. inPlace is the edit without git.
func (w Workflow) Update(inPlace string) string {
	if w == Pulled {
		return "run geodns pull"
	}
	return w.Apply(inPlace)
}

// Command returns the command in the result of Update.
func (w Workflow) Command() string {
	if w == Pulled {
		return "geodns pull"
	}
	return "geodns reload"
}

// Revert says how to undo an edit. inPlace is the way without git.
func (w Workflow) Revert(inPlace string) string {
	if w == Pulled {
		return "revert the commit and push"
	}
	return inPlace
}

// RestoreZone says how to bring back a removed zone.
func (w Workflow) RestoreZone(zone string) string { return w.Revert("run geodns zone restore " + zone) }

// SaveZone says how to make a zone's file match the served version.
func (w Workflow) SaveZone(zone string) string {
	if w == Pulled {
		return "replace the file with the output of " + w.SaveCommand(zone)
	}
	return "run " + w.SaveCommand(zone)
}

// SaveCommand returns the command in the result of SaveZone.
func (w Workflow) SaveCommand(zone string) string {
	if w == Pulled {
		return "geodns zone export " + zone
	}
	return "geodns zone export --write " + zone
}

// Redirect returns p with a remedy that says where its edits belong.
func (w Workflows) Redirect(p Problem) Problem {
	remedy := &p.Remedy
	if p.Remedy == "" {
		remedy = &p.Text // it quotes an error that has the remedy
	}
	switch {
	case p.Held:
	case p.Code.EditsConfig() && w.Config == Pulled:
		*remedy = w.Config.Redirect(*remedy)
	case p.Code.EditsConfig() && p.Code.EditsZones():
		*remedy = w.Zones.redirect(*remedy, "zone files")
	case p.Code.EditsZones():
		*remedy = w.Zones.Redirect(*remedy)
	}
	return p
}
