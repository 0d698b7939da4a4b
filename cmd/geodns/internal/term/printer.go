package term

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"golang.org/x/term"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
)

// Printer writes human-readable output and keeps the first write error. Like Printf, it cleans what it is given.
type Printer struct {
	Out    io.Writer
	Colour bool
	// Width, if set, is the number of columns at which remarks and incidents are wrapped.
	Width int
	// ListsAll is set by --all. It keeps a line for each domain.
	ListsAll bool
	Err      error
	// OnRemark, if set, gets each remark.
	OnRemark func(problem.Problem)
}

// NewPrinter returns a Printer that uses colours if out is a terminal.
func NewPrinter(out io.Writer) *Printer { return &Printer{Out: out, Colour: UsesColour(out)} }

// UsesColour reports whether to colour the output (https://no-color.org).
func UsesColour(out io.Writer) bool {
	return IsTerminal(out) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

// Printf is like the function Printf, but keeps the first error in Err.
func (p *Printer) Printf(format string, args ...any) {
	if p.Err == nil {
		p.Err = Printf(p.Out, format, args...)
	}
}

// Printf is like fmt.Fprintf, but replaces the control characters in its arguments, so that names from zones,
// files and other servers cannot control the terminal. Tabs and line breaks belong in format.
func Printf(w io.Writer, format string, args ...any) error {
	clean(args)
	_, err := fmt.Fprintf(w, format, args...)
	return err
}

// Notef is Printf for warnings and progress, which may be lost.
func Notef(w io.Writer, format string, args ...any) { _ = Printf(w, format, args...) }

// Styled is clean text that may contain colours, tabs and line breaks. Printf does not change it.
type Styled string

// Cells joins the columns of a table's row.
func Cells(texts ...string) Styled {
	list := make([]string, len(texts))
	for i := range texts {
		list[i] = humanize.Text(texts[i])
	}
	return Styled(strings.Join(list, "\t"))
}

// CleanLines keeps the line breaks and tabs of a text.
func CleanLines(text string) Styled {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = string(Cells(strings.Split(line, "\t")...))
	}
	return Styled(strings.Join(lines, "\n"))
}

func clean(args []any) {
	for i, arg := range args {
		switch arg.(type) {
		case Styled, int: // an int may be a width
		default:
			args[i] = untrusted{arg}
		}
	}
}

// untrusted formats a value as fmt would, and cleans the result.
type untrusted struct{ value any }

func (u untrusted) Format(f fmt.State, verb rune) {
	_, _ = io.WriteString(f, humanize.Text(fmt.Sprintf(fmt.FormatString(f, verb), u.value)))
}

const (
	Red    = "31"
	Yellow = "33"
	Green  = "32"
	Bold   = "1"
)

// Paint cleans a text, and colours it if the Printer uses colours.
func (p *Printer) Paint(code, text string) Styled {
	text = humanize.Text(text)
	if !p.Colour || code == "" {
		return Styled(text)
	}
	return Styled("\x1b[" + code + "m" + text + "\x1b[0m")
}

// Line prints a whole line in one colour.
func (p *Printer) Line(code, text string) { p.Printf("%s\n", p.Paint(code, text)) }

// Remark prints a line that needs the operator's attention.
func (p *Printer) Remark(code, text string) { p.RemarkOn(code, problem.Problem{Text: text}) }

// RemarkOn is like Remark for a problem, whose command gets a line of its own.
func (p *Printer) RemarkOn(code string, x problem.Problem) {
	p.printMarked(code, x.Lead())
	p.PrintLines(FormatAfterLead(p, x))
	if p.OnRemark != nil {
		p.OnRemark(x)
	}
}

// RemarkWith is like Remark, with something to copy on a line of its own.
func (p *Printer) RemarkWith(code, text, snippet string) {
	p.printMarked(code, text)
	p.Printf("  %s\n", snippet)
	if p.OnRemark != nil {
		p.OnRemark(problem.Problem{Text: text + " " + snippet})
	}
}

func (p *Printer) printMarked(code, text string) {
	mark := p.Paint(code, "!")
	for _, line := range BreakLines(text, p.Width-len("! ")) {
		p.Printf("%s %s\n", mark, line)
		mark = " "
	}
}

// PrintLines prints lines that are already clean.
func (p *Printer) PrintLines(lines []Styled) {
	for _, line := range lines {
		p.Printf("%s\n", line)
	}
}

// Columns aligns tab-separated output. Only the last column may be coloured, because escape
// sequences count towards the width.
func (p *Printer) Columns(print func()) {
	out := p.Out
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	p.Out = t
	print()
	if p.Err == nil {
		p.Err = t.Flush()
	}
	p.Out = out
}

// PrintTable prints an empty line, a grid and the number of rows omitted, or nothing if there are no rows.
func PrintTable[T any](p *Printer, head string, rows []T, left int, what string, row func(*T)) {
	if len(rows) == 0 {
		return
	}
	p.Printf("\n")
	PrintGrid(p, head, rows, row)
	p.More(left, what+"; --all lists them")
}

// PrintGrid prints a head and aligned rows.
func PrintGrid[T any](p *Printer, head string, rows []T, row func(*T)) {
	p.Columns(func() {
		p.Printf("%s\n", Styled(head))
		for i := range rows {
			row(&rows[i])
		}
	})
}

// More prints the number of omitted entries, if any.
func (p *Printer) More(n int, what string) {
	if n > 0 {
		p.Printf("and %d more %s\n", n, what)
	}
}

// PrintJSON prints v as indented JSON.
func PrintJSON(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// PrintGaps lists what a command has not fully read. The command's summary must mention it too.
func PrintGaps(stderr io.Writer, gaps humanize.Gaps) {
	for _, g := range FirstOf(gaps, humanize.MaxListed) {
		Notef(stderr, "incomplete: %s\n", g.Text)
	}
	if more := len(gaps) - humanize.MaxListed; more > 0 {
		Notef(stderr, "incomplete: and %d more\n", more)
	}
}

// Gaps ends a result with the sentence that it is incomplete, if it is.
func (p *Printer) Gaps(gaps humanize.Gaps) {
	if len(gaps) > 0 {
		p.Line(Red, gaps.Summary())
	}
}

// FirstOf returns at most n items of a list.
func FirstOf[T any](list []T, n int) []T { return list[:min(n, len(list))] }

// PrintRecords prints the first of all records, each after a label.
func PrintRecords(w *Printer, label string, lines []string, all int, note string) {
	for _, text := range lines {
		w.Printf("    %s: %s%s\n", label, strings.Join(strings.Fields(text), " "), note)
	}
	if more := all - len(lines); more > 0 {
		w.Printf("    %s: %s%s\n", label, humanize.Count(more, "more record"), note)
	}
}
