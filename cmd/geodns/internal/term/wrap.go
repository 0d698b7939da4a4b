package term

import (
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"geodns/internal/base/humanize"
)

// Text is wrapped at the terminal's width, within these limits.
const (
	MinColumns   = 40
	UsualColumns = 80
	MaxColumns   = 100
)

// Unlimited is more lines than any text has.
const Unlimited = 1 << 20

// MeasureWidth returns the width for text on a terminal, or 0 for a pipe or file.
func MeasureWidth(out io.Writer) int {
	f, isFile := out.(*os.File)
	if !isFile {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil || width == 0 {
		return 0
	}
	return min(max(width, MinColumns), MaxColumns)
}

// These patterns find a command within a sentence. A wrong match only moves a line break.
const (
	wordChar   = `[^ ,;]`
	program    = `(?:\(|[^ ]*bin/)?(?:geodns|dig|git(?: -C [^ ]+)?|systemctl|journalctl|rndc|chmod|chown)`
	plainWords = `(?: [a-z][a-z-]*\b){0,3}`
	anyFlag    = `--?[a-zA-Z]` + wordChar + `*(?: '[^']*'| [^ ,;-]` + wordChar + `*)?`
	operand    = wordChar + `*[0-9/=@+]|` + wordChar + `+\.[a-z]|(?:[A-Z]+|true|false)\b`
)

// unbreakable matches a command or a word, so that commands and paths can be copied.
var unbreakable = regexp.MustCompile(program + plainWords + `(?:` + wordChar + `* (?:` + anyFlag + `|` + operand + `))*[^ ]*|[^ ]+`)

// BreakLines fills lines of a width. Without a positive width, the text is one line.
func BreakLines(text string, width int) (lines []string) {
	text = humanize.Text(text)
	if width <= 0 {
		return []string{text}
	}
	start, end := 0, 0
	for _, part := range unbreakable.FindAllStringIndex(text, -1) {
		if end > start && utf8.RuneCountInString(text[start:part[1]]) > width {
			lines = append(lines, text[start:end])
			start = part[0]
		}
		end = part[1]
	}
	return append(lines, text[start:end])
}

// Dots marks the end of a text that was cut.
const Dots = " ..."

// Wrap breaks text into lines that hang below a label, and marks a cut with dots. limit counts lines of MaxColumns, so
// that a narrower terminal shows about as much.
func Wrap(w *Printer, colour, label, text string, limit int) (lines []Styled) {
	if text = strings.TrimSpace(text); text == "" {
		return nil
	}
	width := w.Width - len(label)
	parts := BreakLines(text, width)
	if width > 0 {
		limit = (limit*(MaxColumns-len(label)) + width/2) / width
	}
	if len(parts) > limit {
		parts = parts[:limit]
		parts[limit-1] = BreakLines(parts[limit-1], width-len(Dots))[0] + Dots
	}
	for _, part := range parts {
		lines = append(lines, w.Paint(colour, label+part))
		label = strings.Repeat(" ", len(label))
	}
	return lines
}

// MeasureScreen returns the size of a terminal, and at least the usual one.
func MeasureScreen(out io.Writer) (width, height int) {
	if f, ok := out.(*os.File); ok {
		width, height, _ = term.GetSize(int(f.Fd()))
	}
	return max(width, 80), max(height, 24)
}
