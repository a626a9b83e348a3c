// A file that the peer itself is opening does not count as open in the program that embeds it.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { test } from 'node:test'

// A copy of the module, whose state does not reach other tests.
const locks = await import('../../src/base/program-locks.ts?own-state')

test('a descriptor whose open has not called back yet is not taken for one of the program', {
  skip: process.platform === 'win32' && 'locks belong to handles there',
}, async (t) => {
  const path = import.meta.filename
  locks.keepProgramLocks()

  const listed = Promise.withResolvers()
  const { readdirSync } = fs
  t.mock.method(fs, 'readdirSync', (directory) => {
    listed.resolve()
    return readdirSync(directory)
  })
  t.mock.method(fs, 'open', (file, flags, done) => {
    const descriptor = fs.openSync(file, flags)
    void listed.promise.then(() => done(null, descriptor))
  })

  const opened = locks.openForReading(path, fs.constants.O_RDONLY)
  assert.equal(await locks.isOpenInProgram(path), false)
  await locks.closeAfterReading(await opened)

  const own = fs.openSync(path, 'r')
  t.after(() => fs.closeSync(own))
  assert.equal(await locks.isOpenInProgram(path), true)
})
