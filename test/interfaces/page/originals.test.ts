// Which devices are warned that they may upload converted copies of photos.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { originalsWarning } from '../../../src/interfaces/page/upload/originals.js'

test('phones and tablets are warned, and computers are not', () => {
  const warning = (system, maxTouchPoints) => originalsWarning({ userAgent: `Mozilla/5.0 (${system})`, maxTouchPoints })
  assert.match(warning('iPhone; CPU iPhone OS 18_0 like Mac OS X', 5), /converted/)
  assert.match(warning('Macintosh; Intel Mac OS X 10_15_7', 5), /converted/)
  assert.match(warning('Linux; Android 10; K', 5), /location/)
  assert.equal(warning('Macintosh; Intel Mac OS X 10_15_7', 0), undefined)
  assert.equal(warning('Windows NT 10.0; Win64; x64', 10), undefined)
})
