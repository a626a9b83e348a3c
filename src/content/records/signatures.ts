// One signature for several writes. It covers the root of a Merkle tree whose leaves are the writes, and each write
// carries its path to the root. Signing costs 50 times as much as hashing and verifying 100 times, so a batch of small
// writes pays that only once. A single write is a tree of one leaf with an empty path.
//
// Leaves and inner nodes are hashed with different prefixes, as in RFC 6962, so that a node cannot pass for a write. A
// node's two children are hashed in byte order: a path only has to prove that a write is in the tree, not where.

import { bytesOfText, newBytes, textOf } from '../../base/bytes.ts'
import { sha256Text } from '../../core/block.ts'
import { encodeCbor } from '../../core/cbor.ts'
import type { Signer } from '../../core/ports.ts'
import { recordLimits } from './limits.ts'

/** Domain separator: no other message that this peer signs begins with it. */
const domain = 'potluck records 1'
const hashBytes = 32

/** The longest path, in bytes. */
export const pathBytesMax = hashBytes * Math.ceil(Math.log2(recordLimits.signedTogether))

/** A hash as a string with one character per byte. */
type Hash = string

export interface Signed {
  signature: Uint8Array
  /** The concatenated sibling hashes on the way from the leaf to the root. */
  path: Uint8Array
}

/** Signs up to `recordLimits.signedTogether` messages at once. Returns the signature and path of each, in order. */
export function signTogether(signer: Signer, messages: readonly Uint8Array[]): Signed[] {
  const paths = messages.map(() => '')
  let nodes = messages.map((message, index) => ({ hash: leafHash(message), leaves: [index] }))

  while (nodes.length > 1) {
    const above: typeof nodes = []
    for (let index = 0; index < nodes.length; index += 2) {
      const left = nodes[index]!
      const right = nodes[index + 1]
      // An unpaired node moves up a level unchanged.
      if (!right) {
        above.push(left)
        continue
      }

      for (const leaf of left.leaves) paths[leaf] += right.hash
      for (const leaf of right.leaves) paths[leaf] += left.hash
      above.push({ hash: nodeHash(left.hash, right.hash), leaves: [...left.leaves, ...right.leaves] })
    }
    nodes = above
  }

  const [root] = nodes
  if (!root) return []
  const signature = signer.sign(signedBytes(root.hash))
  return paths.map((path) => ({ signature, path: bytesOfText(path) }))
}

/** Computes the root from a message and its path. No path leads to the signed root from a message outside the tree. */
export function rootOf(message: Uint8Array, path: Uint8Array): Hash {
  const hashes = textOf(path)
  let hash = leafHash(message)
  for (let at = 0; at < hashes.length; at += hashBytes) hash = nodeHash(hash, hashes.slice(at, at + hashBytes))
  return hash
}

/** The bytes to sign for a tree with this root. */
export function signedBytes(root: Hash): Uint8Array {
  return encodeCbor([domain, bytesOfText(root)])
}

function leafHash(message: Uint8Array): Hash {
  const marked = newBytes(1 + message.byteLength)
  marked.set(message, 1)
  return sha256Text(marked)
}

function nodeHash(a: Hash, b: Hash): Hash {
  const children = a < b ? a + b : b + a
  return sha256Text(Buffer.from(`\x01${children}`, 'latin1'))
}
