package diff

import "slices"

// SteadyTar is a tar command that is reproducible: it packs the same files into the same bytes on any machine and at
// any time.
const SteadyTar = "tar --sort=name --mtime=@$SOURCE_DATE_EPOCH --owner=0 --group=0 --numeric-owner"

// steadyZip is a command that creates a zip archive reproducibly.
const steadyZip = "find DIR -exec touch -d @$SOURCE_DATE_EPOCH {} + && find DIR -type f | LC_ALL=C sort | TZ=UTC zip -X -@ FILE"

// packingAdvice returns a note for each kind of archive that differs only in times, owners or order.
func packingAdvice(differences []*Difference) (notes []string) {
	for _, d := range differences {
		command := map[string]string{formatTar.name: SteadyTar, formatGzip.name: SteadyTar + " -I 'gzip -n'", formatZip.name: steadyZip}[d.Format]
		note := "an archive differs only in times, owners or order. This packs it the same each time: " + command
		if command != "" && onlyPacking(d) && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	return notes
}

// onlyPacking reports whether only the headers of an archive differ, in times, owners or order.
func onlyPacking(d *Difference) bool {
	packs := slices.Contains([]string{formatTar.name, formatGzip.name, formatZip.name}, d.Format)
	if !packs && (d.Format != "" || len(d.Findings) == 0) || len(d.Notes) > 0 {
		return false
	}
	other := func(f Finding) bool { return !slices.Contains([]Cause{Timestamp, Owner, Ordering}, f.Cause) }
	return !slices.ContainsFunc(d.Findings, other) && !slices.ContainsFunc(d.Members, func(m *Difference) bool { return !onlyPacking(m) })
}
