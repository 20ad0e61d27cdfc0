// Package tabular reads lists of users and tokens, as spreadsheets and directories export them: tables and LDIF. It is
// pure, and takes its text from textfile.Load.
//
// A table may have commas, semicolons, tabs or bars, quotes around whole rows, and empty rows and columns. Titles, #TYPE, sep=, rules
// and comments are left out. A row above the header that could be data is an error, because sorting puts data there. Of LDIF, groups,
// computers and contacts are left out, and a file in which ldapsearch reports a failure is refused.
package tabular
