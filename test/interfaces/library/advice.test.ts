// Errors name methods and options to a program, and commands and flags to the user of a command.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as commands from '../../../src/advice/commands.ts'
import { option } from '../../../src/advice/option.ts'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { messageFor } from '../../../src/api/reword.ts'
import { advise, type Sentence } from '../../../src/base/suggestions.ts'
import { PotluckError } from '../../../src/index.ts'
import { describeForApi } from '../../../src/interfaces/http/replies.ts'
import { configKeys } from '../../../src/peer/home/config.ts'
import { NodeError, RelayedError } from '../../../src/peer/home/errors.ts'
import { readTracked, trackedPaths } from '../../tidy/source.ts'
import { temporary } from './peers.ts'

const errorWith = (message: Sentence): NodeError => new NodeError('REQUEST_INVALID', message)

test('every suggested command that has an operation becomes a call', () => {
  const { program: _program, inHome: _inHome, ...suggested } = commands
  const onlyInShell = /^(start|secret$|namePolicyForAll$|kitRestoreFromPaper$)/

  for (const [name, make] of Object.entries(suggested)) {
    const error = errorWith(advise`run '${make('X', 'X', 'X')}' first`)
    if (onlyInShell.test(name)) {
      assert.equal(messageFor('library', error), error.message)
      continue
    }

    assert.match(messageFor('library', error), /^run 'peer\.[\w.]+\([^-]*\)' first$/, name)
    assert.match(messageFor('http', error), /^run 'POST \/api\/v1\/[\w/-]+( \{[^-]+\})?' first$/, name)
  }
})

test('every suggested option exists', async () => {
  const names = new Set(['home', ...Object.keys(configKeys)])
  for (const { operation } of listOperations(operations))
    for (const name of Object.keys({ ...operation.positional.fields, ...(operation.options as object) }))
      names.add(name)

  const suggested: string[] = []
  for (const path of (await trackedPaths()).filter((each) => /^src\/.*\.ts$/.test(each)))
    suggested.push(
      ...Array.from((await readTracked(path)).matchAll(/(?:\$\{|flag: )option\('(\w+)'/g), ([, name]) => name!),
    )

  assert.ok(suggested.length > 40)
  assert.deepEqual(
    suggested.filter((name) => !names.has(name)),
    [],
  )
})

test('operands and flags become arguments, and names that look like flags stay', () => {
  const error = errorWith(
    advise`'a --force' and b--force: '${commands.restoreSnapshot('my photos', '7')}', or use ${option('force')}`,
  )

  assert.equal(
    messageFor('library', new NodeError('REQUEST_INVALID', `failed: ${error.message}`, { cause: error })),
    `failed: 'a --force' and b--force: 'peer.folders.restore("my photos", { snapshot: "7" })', or use the option 'force'`,
  )
})

test("a suggestion passes through other advice, and a user's text that equals one stays", () => {
  const advice = advise`run '${commands.gc()}'`
  const typed = `'${commands.pinLs()}' ${option('force')}`

  const message = messageFor('library', errorWith(advise`no ${typed} here; ${advice}`))
  assert.equal(message, "no 'potluck pin ls' --force here; run 'peer.gc()'")
})

test('the HTTP API names the route, and its client for commands shows the command', () => {
  const error = errorWith(advise`see '${commands.pinLsRemoved()}'`)
  const sent = describeForApi(error)

  assert.equal(sent.message, `see 'POST /api/v1/pin/ls {"removed": true}'`)
  assert.equal(new RelayedError(sent).shown.message, "see 'potluck pin ls --removed'")
})

test("a library call's error names the method or the option, and keeps its class and code", async () => {
  await using peer = await temporary()
  const { cid } = await peer.add(Buffer.from('unpinned'), { pin: false })

  const error = await peer.pinRemove(cid).catch((thrown) => thrown)
  assert.ok(error instanceof PotluckError)
  assert.deepEqual([error.name, error.code, error.retryable], ['NodeError', 'NOT_PINNED', false])
  assert.match(error.message, /'peer\.pinList\(\)' lists the pins/)
  assert.doesNotMatch(error.stack!, /potluck pin/)
  await assert.rejects(Array.fromAsync(peer.folders.files('none')), /'peer\.folders\.\w+\(/)
  await assert.rejects(peer.add(Buffer.from('x'), { wait: 5 }), /raise the option 'copies' to 5/)
})
