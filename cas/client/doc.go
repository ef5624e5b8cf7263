// Package client is the client of REAPI v2's ContentAddressableStorage and ByteStream services. It verifies the digest
// and size of every blob that it returns. It retries a call only a limited number of times, unless Options.Outage is
// set. Small blobs are transferred in batches. Large blobs are streamed, and a stream resumes after a lost connection.
package client
