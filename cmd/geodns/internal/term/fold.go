package term

import "geodns/internal/base/fold"

// Foldable returns a domain for package fold, or "" if its items must stay apart.
func (p *Printer) Foldable(domain string) string {
	if p.ListsAll {
		return ""
	}
	return domain
}

// PrintSummary prints the line that follows a group's first item, if the group has others.
func PrintSummary[T any](p *Printer, g fold.Group[T]) {
	if g.IsFolded() {
		p.Printf("  %s\n", g.Summary())
	}
}
