package config

import (
	"reflect"
	"slices"

	"github.com/goccy/go-yaml/ast"
)

// atStart marks a field as requiring a restart to change.
func atStart(f field) field {
	f.atStart = true
	return f
}

// reread marks a path whose file is read at each reload, and not in between.
func reread(f field) field {
	file := f.value.(*string)
	return f.then(func(r *reader, _ string, _ ast.Node) {
		if *file != "" {
			r.reread = append(r.reread, *file)
		}
	})
}

// RereadFiles returns the files that the configuration in data names, and whose contents only take effect at a
// reload: secrets, keys and certificates. It resolves paths as Parse does, and opens no file.
func RereadFiles(name string, data []byte) []string {
	_, r := parse(name, data)
	return r.reread
}

// InputFiles returns the files that a loaded configuration makes the server read, apart from zone files.
func (c *Config) InputFiles() []string {
	files := slices.Concat(c.Reread, c.Geo.Databases)
	files = append(files, c.Geo.Networks, c.Geo.Whois, c.Fleet.Etcd.CertFile, c.Fleet.Etcd.KeyFile)
	for _, feed := range c.Geo.Feeds {
		files = append(files, feed.File)
	}
	for _, check := range c.Checks {
		files = append(files, check.File)
		if len(check.Command) > 0 {
			files = append(files, check.Command[0])
		}
	}
	return slices.DeleteFunc(files, func(file string) bool { return file == "" })
}

// Reconcile prepares c to replace the running configuration: keys that are only read at startup keep
// their running values. It returns the keys that changed and the keys whose change requires a
// restart.
func (c *Config) Reconcile(running *Config) (changed, restart []string) {
	if c.Fleet.Etcd.reconcileCA(&running.Fleet.Etcd) {
		changed = append(changed, "fleet.etcd.ca-file")
	}
	// A reload can turn the built-in etcd on, but cannot end the use of an etcd.
	if e := &c.Fleet.Etcd; e.BuiltIn != running.Fleet.Etcd.BuiltIn && running.Fleet.Etcd.Enabled() {
		e.BuiltIn = running.Fleet.Etcd.BuiltIn
		restart = append(restart, "fleet.etcd.built-in")
	}
	was := leaves("", schema(running))
	for i, f := range leaves("", schema(c)) {
		switch {
		case same(reflect.ValueOf(was[i].value), reflect.ValueOf(f.value)):
		case f.atStart:
			restart = append(restart, f.name)
			reflect.ValueOf(f.value).Elem().Set(reflect.ValueOf(was[i].value).Elem())
		default:
			changed = append(changed, f.name)
		}
	}
	return changed, restart
}

// same is like reflect.DeepEqual, but compares secrets by value.
func same(a, b reflect.Value) bool {
	if s, ok := a.Interface().(Secret); ok {
		return s.Equal(b.Interface().(Secret))
	}
	switch {
	case a.Kind() == reflect.Pointer && !a.IsNil() && !b.IsNil():
		return same(a.Elem(), b.Elem())
	case a.Kind() == reflect.Slice && a.Len() == b.Len():
		for i := range a.Len() {
			if !same(a.Index(i), b.Index(i)) {
				return false
			}
		}
		return true
	case a.Kind() == reflect.Struct:
		for i := range a.NumField() {
			if !a.Type().Field(i).IsExported() {
				return reflect.DeepEqual(a.Interface(), b.Interface())
			}
			if !same(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true
	}
	return reflect.DeepEqual(a.Interface(), b.Interface())
}

// RestartKeys returns the keys that require a restart to change.
func RestartKeys() (keys []string) {
	for _, f := range leaves("", schema(Default())) {
		if f.atStart {
			keys = append(keys, f.name)
		}
	}
	return keys
}

// leaves flattens the schema into the fields that store a value, each renamed to its full key path.
func leaves(prefix string, fields []field) (out []field) {
	for _, f := range fields {
		f.name = join(prefix, f.name)
		if f.value != nil {
			out = append(out, f)
		}
		out = append(out, leaves(f.name, f.keys)...)
	}
	return out
}
