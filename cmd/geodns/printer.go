package main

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

// printer writes human-readable output and keeps the first write error. Like printf, it cleans what it is given.
type printer struct {
	w      io.Writer
	colour bool
	// width, if set, is the number of columns at which remarks and incidents are wrapped.
	width int
	err   error
	// onRemark, if set, gets each remark.
	onRemark func(problem.Problem)
}

func newPrinter(out io.Writer) *printer { return &printer{w: out, colour: colours(out)} }

// colours reports whether to colour the output (https://no-color.org).
func colours(out io.Writer) bool {
	return isTerminal(out) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

func (p *printer) printf(format string, args ...any) {
	if p.err == nil {
		p.err = printf(p.w, format, args...)
	}
}

// printf is like fmt.Fprintf, but replaces the control characters in its arguments, so that names from zones,
// files and other servers cannot control the terminal. Tabs and line breaks belong in format.
func printf(w io.Writer, format string, args ...any) error {
	clean(args)
	_, err := fmt.Fprintf(w, format, args...)
	return err
}

// notef is printf for warnings and progress, which may be lost.
func notef(w io.Writer, format string, args ...any) { _ = printf(w, format, args...) }

// styled is clean text that may contain colours, tabs and line breaks. printf does not change it.
type styled string

// cells joins the columns of a table's row.
func cells(texts ...string) styled {
	list := make([]string, len(texts))
	for i := range texts {
		list[i] = humanize.Text(texts[i])
	}
	return styled(strings.Join(list, "\t"))
}

// cleanLines keeps the line breaks and tabs of a text.
func cleanLines(text string) styled {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		lines[i] = string(cells(strings.Split(line, "\t")...))
	}
	return styled(strings.Join(lines, "\n"))
}

func clean(args []any) {
	for i, arg := range args {
		switch arg.(type) {
		case styled, int: // an int may be a width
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
	red    = "31"
	yellow = "33"
	green  = "32"
	bold   = "1"
)

func (p *printer) paint(code, text string) styled {
	text = humanize.Text(text)
	if !p.colour || code == "" {
		return styled(text)
	}
	return styled("\x1b[" + code + "m" + text + "\x1b[0m")
}

// line prints a whole line in one colour.
func (p *printer) line(code, text string) { p.printf("%s\n", p.paint(code, text)) }

// remark prints a line that needs the operator's attention.
func (p *printer) remark(code, text string) { p.remarkOn(code, problem.Problem{Text: text}) }

// remarkOn is like remark for a problem, whose command gets a line of its own.
func (p *printer) remarkOn(code string, x problem.Problem) {
	p.printMarked(code, x.Lead())
	p.printLines(formatAfterLead(p, x))
	if p.onRemark != nil {
		p.onRemark(x)
	}
}

// remarkWith is like remark, with something to copy on a line of its own.
func (p *printer) remarkWith(code, text, snippet string) {
	p.printMarked(code, text)
	p.printf("  %s\n", snippet)
	if p.onRemark != nil {
		p.onRemark(problem.Problem{Text: text + " " + snippet})
	}
}

func (p *printer) printMarked(code, text string) {
	mark := p.paint(code, "!")
	for _, line := range breakLines(text, p.width-len("! ")) {
		p.printf("%s %s\n", mark, line)
		mark = " "
	}
}

func (p *printer) printLines(lines []styled) {
	for _, line := range lines {
		p.printf("%s\n", line)
	}
}

// columns aligns tab-separated output. Only the last column may be coloured, because escape
// sequences count towards the width.
func (p *printer) columns(print func()) {
	out := p.w
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	p.w = t
	print()
	if p.err == nil {
		p.err = t.Flush()
	}
	p.w = out
}

// table prints an empty line, a grid and the number of rows omitted, or nothing if there are no rows.
func table[T any](p *printer, head string, rows []T, left int, what string, row func(*T)) {
	if len(rows) == 0 {
		return
	}
	p.printf("\n")
	grid(p, head, rows, row)
	p.more(left, what+"; --all lists them")
}

// grid prints a head and aligned rows.
func grid[T any](p *printer, head string, rows []T, row func(*T)) {
	p.columns(func() {
		p.printf("%s\n", styled(head))
		for i := range rows {
			row(&rows[i])
		}
	})
}

// more prints the number of omitted entries, if any.
func (p *printer) more(n int, what string) {
	if n > 0 {
		p.printf("and %d more %s\n", n, what)
	}
}

func encode(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// printGaps lists what a command has not fully read. The command's summary must mention it too.
func printGaps(stderr io.Writer, gaps humanize.Gaps) {
	for _, g := range firstOf(gaps, humanize.MaxListed) {
		notef(stderr, "incomplete: %s\n", g.Text)
	}
	if more := len(gaps) - humanize.MaxListed; more > 0 {
		notef(stderr, "incomplete: and %d more\n", more)
	}
}

// gaps ends a result with the sentence that it is incomplete, if it is.
func (p *printer) gaps(gaps humanize.Gaps) {
	if len(gaps) > 0 {
		p.line(red, gaps.Summary())
	}
}

// firstOf returns at most n items of a list.
func firstOf[T any](list []T, n int) []T { return list[:min(n, len(list))] }
