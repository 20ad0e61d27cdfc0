package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// collect gives the notices of a module with these files, of which the package a/b is linked. fields are more of its JSON.
func collect(t *testing.T, files map[string]string, fields string) (string, error) {
	t.Helper()
	root, module := t.TempDir(), fstest.MapFS{"a/b/b.go": {Data: []byte("package b\n")}}
	for name, text := range files {
		module[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(root, module); err != nil {
		t.Fatal(err)
	}
	list := fmt.Sprintf(`{"ImportPath": "example.com/m/a/b", "Dir": %q, "GoFiles": ["b.go"], %s
		"Module": {"Path": "example.com/m", "Version": "v1.0.0", "Dir": %q}}`, root+"/a/b", fields, root)
	var out strings.Builder
	err := writeNotices(&out, strings.NewReader(list), "")
	if strings.Contains(out.String(), root) {
		t.Errorf("the notices have a path of this machine:\n%s", &out)
	}
	return out.String(), err
}

func TestNoticesComeFromFoldersAndComments(t *testing.T) {
	got, err := collect(t, map[string]string{
		"NOTICE":           "the notice at the top",
		"a/LICENSE.txt":    "the nested licence",
		"a/b/ZSTD_LICENSE": "the licence of the C code",
		"a/b/sort.c":       "#ifndef X\n/*\n * Copyright Carol\n *\n * her terms\n */\n/* unrelated */\n",
		"a/b/b.go":         "// Copyright Gus\n// his terms\n\n// unrelated\npackage b\n",
		"a/b/license.go":   "unrelated",
		"other/LICENSE":    "unrelated",
	}, `"CFiles": ["sort.c"],`)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"example.com/m@v1.0.0", "at the top", "nested licence", "of the C code", "her terms", "his terms"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
	if strings.Contains(got, "unrelated") {
		t.Errorf("the notices have other text:\n%s", got)
	}
}

func TestAPackageWithoutALicenceIsRefused(t *testing.T) {
	for _, files := range []map[string]string{{}, {"NOTICE": "text"}, {"LICENSE": "\n"}, {"other/LICENSE": "text"}} {
		if _, err := collect(t, files, ""); err == nil || !strings.Contains(err.Error(), "no licence file") {
			t.Errorf("with %v: %v", files, err)
		}
	}
}

func TestDataOfUnknownOriginIsRefused(t *testing.T) {
	_, err := collect(t, map[string]string{"LICENSE": "text", "a/b/list.dat": ""}, `"EmbedFiles": ["list.dat"],`)
	if err == nil || !strings.Contains(err.Error(), "embeds list.dat") {
		t.Errorf("got %v", err)
	}
}
