// An update of the media type database must not change established types or create active content.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import other from 'mime/types/other.js'
import standard from 'mime/types/standard.js'
import { refineType, typeByBytes, typeByName } from '../../../src/interfaces/http/media-type.ts'
import established from './media-types.json' with { type: 'json' }

const extensions = [...Object.values({ ...standard, ...other }).flat(), ...Object.keys(established)]
const binary = 'application/octet-stream'

test('exactly the established extensions decide a type', () => {
  for (const extension of extensions) assert.equal(typeByName(`a.${extension.toUpperCase()}`), established[extension])
  for (const name of ['html', 'a.constructor', 'a.']) assert.equal(typeByName(name), undefined)
})

test('other extensions name unrecognised binary content, and never make it active', () => {
  assert.equal(refineType(binary, 'a.7z'), 'application/x-7z-compressed')
  assert.equal(refineType(binary, 'a.ts'), 'video/mp2t')
  assert.equal(refineType('text/plain', 'a.ts'), 'text/plain')
  for (const extension of extensions)
    assert.doesNotMatch(refineType(binary, `a.${extension}`), /html|xml|script|^text|rfc822/)
})

test('a page without an extension is HTML in any charset, also after a byte order mark or comments', () => {
  const typeOf = (text: string) => typeByBytes(Buffer.from(text), true)
  for (const page of ['<html>', '\ufeff<!DOCTYPE html>', '<!-- a\n--> <!-- b --><html>', '<head><title>'])
    assert.equal(typeOf(page), 'text/html', page)
  for (const text of ['<!-- a --> # Notes <html>', '<header>']) assert.match(typeOf(text), /^text\/plain/, text)
})
