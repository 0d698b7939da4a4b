package statuspage

import (
	"bytes"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"

	"github.com/chromedp/chromedp"
)

// picturesDir gets the documentation's pictures, if suite.Writes.
var picturesDir = project.Path("docs/pictures")

func takesPictures() bool { return suite.Writes() || suite.KeepsArtifacts() }

// pose lets rates settle and graphs fill, but only if pictures are taken.
func pose() {
	if takesPictures() {
		time.Sleep(14 * time.Second) // the graphs show the last seconds
	}
}

func (b *browser) photograph(name string) {
	shoot := func() []byte {
		data, err := chromedp.Run(b.ctx, chromedp.FullScreenshot(100))
		check(b.t, err)
		return data
	}
	save := func(dir string, data []byte) {
		check(b.t, os.MkdirAll(dir, 0o755))
		check(b.t, os.WriteFile(filepath.Join(dir, name+".png"), data, 0o644))
	}
	if suite.KeepsArtifacts() {
		save(b.t.ArtifactDir(), shoot())
	}
	if suite.Writes() && slices.Contains([]string{"healthy", "site-down", "drain", "explain"}, name) {
		full, err := png.Decode(bytes.NewReader(shoot()))
		check(b.t, err)
		height := eval[int](b, `document.querySelector("#names, .explain .more").offsetTop - 8`)
		var small bytes.Buffer
		check(b.t, (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&small, reduce(full, height)))
		save(picturesDir, small.Bytes())
	}
}

// photographScreen saves only the part of the page that is in view.
func (b *browser) photographScreen(name string) {
	if suite.KeepsArtifacts() {
		data, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
		check(b.t, err)
		check(b.t, os.WriteFile(filepath.Join(b.t.ArtifactDir(), name+".png"), data, 0o644))
	}
}

// reduce crops a picture and limits it to 256 colours: the most frequent of each similar shade.
func reduce(full image.Image, height int) image.Image {
	small := image.NewPaletted(image.Rect(0, 0, full.Bounds().Dx(), height), nil)
	counts := map[color.Color]int{}
	for i := range small.Pix {
		counts[full.At(i%small.Stride, i/small.Stride)]++
	}
	shades := map[[3]uint32]bool{}
	for _, c := range slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return counts[b] - counts[a] }) {
		r, g, b, _ := c.RGBA()
		if shade := [3]uint32{r >> 11, g >> 11, b >> 11}; !shades[shade] && len(small.Palette) < 256 {
			shades[shade], small.Palette = true, append(small.Palette, c)
		}
	}
	draw.Draw(small, small.Rect, full, image.Point{}, draw.Src)
	return small
}
