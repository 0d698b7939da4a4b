package geo

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// maxTitles limits the rows above the header.
const maxTitles = 10

// Sheet splits the lines of a networks file or geofeed into cells, however a spreadsheet saved it.
type Sheet struct {
	Splitter
	separator byte
	titles    int      // number of the last line above the header or the first row
	header    []string // the header's cells, or nil
	columns   []string // canonical names
	started   bool     // the header has been returned
}

// addressLike matches a row whose prefix is merely mistyped, so that it is not mistaken for a title.
var addressLike = regexp.MustCompile(`\d\.\d+\.\d+[./]\d|[[:xdigit:]]::|:[[:xdigit:]]*/\d|^[\d.]+/\d+[,;\t]`)

// NewSheet finds the header, or else the first rows, which give the separator. It fails if the file is not text.
func NewSheet(head string) (*Sheet, error) {
	s := &Sheet{separator: ',', columns: []string{"prefix", "country", "subdivision", "city", "zip"}}
	if strings.HasPrefix(head, "PK\x03\x04") || strings.HasPrefix(head, "\xd0\xcf\x11\xe0") {
		return s, errors.New("this is a spreadsheet workbook or a ZIP archive; save the sheet as CSV")
	}
	var (
		number, titles, lastTitle int
		wide                      bool // one of the titles has several cells
		started                   bool // there was a row with only a prefix
	)
	for line := range strings.Lines(head) {
		number++
		line = withoutComment(line[:min(len(line), maxFeedLine)])
		line = strings.TrimRight(line, " \t\n")
		if text := strings.Trim(line, ",;\t\" \u00a0"); text == "" || text[0] == '#' {
			continue
		}
		s.separator = cmp.Or(findSeparator(line), s.separator)
		cells, _ := s.Cells(line, s.separator, nil)
		switch {
		case !started && isHeader(cells):
			s.titles, s.columns = lastTitle, nil
			for _, c := range cells {
				name, _ := ColumnName(c.Text)
				s.header, s.columns = append(s.header, c.Text), append(s.columns, name)
			}
			return s, nil
		case started || addressLike.MatchString(line) || beginsWithAddress(cells):
			// Without a header below it, a line of several cells may be a mistyped header, and is not skipped.
			if !wide {
				s.titles = lastTitle
			}
			if started = true; len(cells) > 1 {
				s.separator = cmp.Or(findUsualSeparator(head), s.separator)
				return s, nil
			}
		case titles == maxTitles:
			return s, nil
		default:
			titles, lastTitle = titles+1, number
			wide = wide || slices.ContainsFunc(cells[min(1, len(cells)):], hasValue)
			s.separator = ','
		}
	}
	return s, nil
}

// separators lists the characters that may separate cells.
const separators = ",;\t|"

// findSeparator returns the first separator of a line, or 0. A tab before another one is only a blank.
func findSeparator(line string) byte {
	line = strings.TrimLeft(line, " \t")
	i := strings.IndexAny(line, separators)
	if i < 0 {
		return 0
	}
	if rest := strings.TrimLeft(line[i:], " \t"); rest != "" && strings.IndexByte(separators, rest[0]) >= 0 {
		return rest[0]
	}
	return line[i]
}

// findUsualSeparator returns that of most of the first rows, so that one odd row does not spoil a third party's feed.
func findUsualSeparator(head string) (usual byte) {
	const sample = 20
	counts, rows := map[byte]int{}, 0
	for line := range strings.Lines(head) {
		line = withoutComment(line[:min(len(line), maxFeedLine)])
		separator := findSeparator(line)
		if separator == 0 || (!addressLike.MatchString(line) && rows == 0) {
			continue
		}
		if counts[separator]++; counts[separator] > counts[usual] {
			usual = separator
		}
		if rows++; rows == sample {
			break
		}
	}
	return usual
}

func hasValue(f Field) bool { return f.Text != "" }

func beginsWithAddress(cells []Field) bool {
	if len(cells) == 0 {
		return false
	}
	_, err := ParsePrefix(cells[0].Text, "")
	return err == nil
}

// isHeader reports whether the cells name the prefix column.
func isHeader(cells []Field) bool {
	return slices.ContainsFunc(cells, func(f Field) bool { name, _ := ColumnName(f.Text); return name == "prefix" })
}

// Row is one line of a Sheet.
type Row struct {
	// Cells is empty for a title, a comment, an empty row or a repeated header.
	Cells []Field
	// Bad describes malformed quoting, and Doubt a cell that may not have been read as intended.
	Bad, Doubt Field
}

// Split returns the cells of a line, reusing buf. strict applies RFC 8805 to a file without a header,
// where # always starts a comment and further fields are reserved.
func (s *Sheet) Split(number int, line string, strict bool, buf []Field) (r Row) {
	r.Cells = buf[:0]
	if number <= s.titles {
		return r
	}
	strict = strict && s.header == nil
	data := withoutComment(line)
	if at := strings.IndexByte(data, 0); at >= 0 {
		r.Bad = Field{"the line is binary, or UTF-16 without a byte order mark, as PowerShell's >> appends it; save the file as UTF-8", at}
		return r
	}
	cells, bad := s.Cells(data, s.separator, buf)
	if bad.Text != "" {
		r.Bad = bad
		return r
	}
	if !strict && len(data) < len(line) {
		cells, r.Doubt = s.withHash(line, cells)
	}
	for len(cells) > len(s.columns) && cells[len(cells)-1].Text == "" {
		cells = cells[:len(cells)-1]
	}
	equalsHeader := slices.EqualFunc(cells, s.header, func(f Field, name string) bool { return f.Text == name })
	repeatedHeader := equalsHeader && s.started
	if repeatedHeader || isEmptyOrComment(cells) {
		return r
	}
	r.Cells = cells
	s.started = true
	if !equalsHeader {
		s.cleanCells(&r, strict)
	}
	return r
}

// isEmptyOrComment reports whether a row has no value, or only one that begins with #.
func isEmptyOrComment(cells []Field) bool {
	first := slices.IndexFunc(cells, hasValue)
	if first < 0 {
		return true
	}
	return cells[first].Text[0] == '#' && !slices.ContainsFunc(cells[first+1:], hasValue)
}

// cleanCells undoes what spreadsheets do to cities, and notes any doubt in r.
func (s *Sheet) cleanCells(r *Row, strict bool) {
	for i := range r.Cells {
		switch c := &r.Cells[i]; {
		case c.Text == "":
		case i >= len(s.columns) || s.columns[i] == "":
			if !strict && r.Doubt.Text == "" {
				r.Doubt = Field{
					fmt.Sprintf("%q is ignored because its column has no name; "+
						"name the columns in a header line, and quote values that contain the separator", clip(c.Text)), c.At,
				}
			}
		case s.columns[i] == "city" && !utf8.ValidString(c.Text):
			c.Text, _ = charmap.Windows1252.NewDecoder().String(c.Text)
			c.Text = strings.Map(plainSpace, c.Text)
			r.Doubt = Field{
				fmt.Sprintf("the city is not UTF-8, and was read as %q (Windows-1252); save the file as \"CSV UTF-8\"", clip(c.Text)), c.At,
			}
		case s.columns[i] == "city":
			c.Text = strings.Map(plainSpace, c.Text)
		}
	}
}

// plainSpace replaces a no-break space and its like with an ordinary one.
func plainSpace(c rune) rune {
	if c >= utf8.RuneSelf && unicode.Is(unicode.Zs, c) {
		return ' '
	}
	return c
}

// errorValue matches what a spreadsheet writes for a formula that failed.
var errorValue = regexp.MustCompile(`^#(N/A|NV|[A-Z/0]+[!?])$`)

// withHash decides whether a line's comment is really part of a cell, since spreadsheets do not quote a #.
// cut holds the cells before the comment.
func (s *Sheet) withHash(line string, cut []Field) (cells []Field, doubt Field) {
	whole, bad := s.Cells(line, s.separator, nil)
	at := max(len(cut)-1, 0)
	if bad.Text != "" || at >= len(whole) || at >= len(s.columns) {
		return cut, doubt
	}
	cell := whole[at]
	_, comment, _ := strings.Cut(cell.Text, "#")
	_, ignored := ColumnName(s.columns[at])
	freeText := s.columns[at] == "city" || ignored
	// A comment usually has a space and words after its #, and no values of further columns.
	tight := comment != "" && (comment[0] != ' ' || strings.Trim(comment, " 0123456789") == "")
	isError := errorValue.MatchString(cell.Text)
	for i := range whole {
		if errorValue.MatchString(whole[i].Text) {
			whole[i].Text = ""
		}
	}
	fits, proven := s.fits(whole, at+1)
	continues := fits && len(whole) > at+1
	separatorsShowRow := s.separator != ',' || (tight && proven) // a comment can have commas too
	switch {
	case isError:
		doubt = Field{fmt.Sprintf("%s is a spreadsheet error and counts as an empty cell; correct or clear it", cell.Text), cell.At}
		if i := slices.Index(s.columns, "prefix"); i < len(whole) && whole[i].Text != "" && fits {
			return whole, doubt
		}
	case len(cut) == 0:
		if strings.IndexAny(comment, "0123456789") == 0 && s.columns[0] != "prefix" && continues {
			doubt = Field{"the line begins with #, so it is a comment; quote the value if it is a row", cell.At}
		}
	case freeText && continues && separatorsShowRow:
		return whole, doubt
	case tight && (freeText || len(whole) > len(cut)), freeText && proven:
		doubt = Field{
			fmt.Sprintf("the # in %q starts a comment; quote the value, or put the comment on a line of its own", clip(cell.Text)), cell.At,
		}
	}
	return cut, doubt
}

// fits reports whether the cells from the given one on are valid in their columns. proven is set if one of
// them is also more than free text.
func (s *Sheet) fits(cells []Field, from int) (fits, proven bool) {
	for i := from; i < len(cells); i++ {
		if cells[i].Text == "" {
			continue
		}
		if i >= len(s.columns) {
			return false, false
		}
		switch c := Column(slices.Index(ColumnNames(), s.columns[i])); {
		case c < 0 || c == ColCity:
		case isValue(c, cells[i].Text):
			proven = true
		default:
			return false, false
		}
	}
	return true, proven
}

// isValue reports whether text has the syntax of a column.
func isValue(c Column, text string) bool {
	code := strings.ToUpper(text)
	switch c {
	case ColPrefix:
		return addressLike.MatchString(text)
	case ColCountry:
		return isCountry(code)
	case ColSubdivision:
		return isSubdivision(code[strings.IndexByte(code, '-')+1:])
	}
	return ParseCell(new(Place), c, text) == nil
}
