// A block is shown as indented JSON only if that cannot make it huge.
import assert from 'node:assert/strict'
import test from 'node:test'
import { encode } from '@ipld/dag-cbor'
import { jsonTextOf } from '../../../src/content/files/unixfs/links.ts'
import { Block, codecs } from '../../../src/core/block.ts'

const textOf = (value) => jsonTextOf(Block.of(codecs.dagCbor, encode(value)))

test('brackets in strings neither hide deep nesting nor count as it', () => {
  const deep = JSON.parse('['.repeat(200) + ']'.repeat(200))
  for (const start of ['', '"', '\\']) assert.ok(!textOf([start + ']'.repeat(200), '\\', deep]).includes('\n'))
  assert.ok(textOf(['['.repeat(200)]).includes('\n'))
})
