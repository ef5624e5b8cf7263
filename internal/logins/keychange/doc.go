// Package keychange looks up an account's keys, and collects the signatures that replace a key. It prints nothing, and
// its caller sends the change to the farm. Nobody signs a petition for another farm, account or new key than the one
// that they have named.
package keychange
