package migrate

// Render returns the files that Write would create, without the report.
func (im *Import) Render() map[string]string {
	im.render()
	files := map[string]string{}
	for _, f := range append(im.files, im.config()) {
		files[f.name] = f.text
	}
	for _, s := range im.servers {
		for name, text := range s.Render() {
			files[s.dir+"/"+name] = text
		}
	}
	return files
}
