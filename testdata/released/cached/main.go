// Command cached prints each action in the caches of stopped coordinators, as HASH/SIZE. Its arguments are their
// stores. make-private uses it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"gavel/cas/disk"
	"gavel/internal/base/dataformat"
	"gavel/internal/store/kv"
)

func main() {
	for _, store := range os.Args[1:] {
		if err := list(store); err != nil {
			log.Fatal(err)
		}
	}
}

func list(store string) (err error) {
	db, err := kv.Open(dataformat.Engine(store), kv.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	blobs, err := disk.OpenIn(db, kv.Blobs, dataformat.Files(store, "blobs"), disk.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, blobs.Close()) }()
	return db.Scan(context.Background(), kv.Actions, nil, func(key, _ []byte) error {
		hash := fmt.Sprintf("%.32x", key)
		size, found, err := blobs.SizeOf(hash)
		if found {
			fmt.Printf("%s/%d\n", hash, size)
		}
		return err
	})
}
