// A lasting ticket sends the hidden files that it began with, and no later ones.
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'
import { test } from 'node:test'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { linkTimes } from '../../../../src/peer/sharing/links/limits.ts'
import { LinkTable } from '../../../../src/peer/sharing/links/link-table.ts'
import { until } from '../../../twins/until.ts'
import { openOwner } from '../gate/owner.ts'
import { fetchTo } from './guest.ts'

const { owner, at, write } = await openOwner()
const { links, reading, rpc } = partsOf(owner).local
const { signal } = new AbortController()
write({ 'shared/readme': '' })
await owner.folders.share(at('shared'), { yes: true })

const first = ['.flag', '.git/config', '.profile', 'main.py', 'src/.keep']
const later = ['.env', '.flag/token', '.git/.lock', '.ssh/key', 'more.py', 'new/.env', 'src/.profile']
const sent = ['.git/.lock', '.git/config', '.profile', 'main.py', 'more.py', 'src/.keep']

/** Writes files below a directory, which is then the content of the returned REF. */
const sources = {
  async folder(name, paths) {
    write(Object.fromEntries(paths.map((path) => [`shared/${name}/${path}`, path])))
    await owner.folders.scan('shared')
    return `shared/${name}`
  },
  async name(name, paths) {
    write(Object.fromEntries(paths.map((path) => [`named/${name}/${path}`, path])))
    await owner.names.set(name, (await owner.add(at(`named/${name}`), { hidden: true })).cid)
    return name
  },
}

async function writeLater(kind, name) {
  rmSync(at(`${kind === 'folder' ? 'shared' : 'named'}/${name}/.flag`))
  await sources[kind](name, later)
}

let fetchCount = 0
async function filesBy({ ticket }) {
  const output = at(`got-${fetchCount++}`)
  await fetchTo(output, ticket)

  const files = readdirSync(output, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  return files.map(({ parentPath, name }) => relative(output, join(parentPath, name))).sort()
}

const secretOf = ({ url }) => url.split('/').at(-1)

for (const kind of ['folder', 'name']) {
  test(`a ticket to a ${kind} sends later hidden files only in a hidden directory that it had`, async (t) => {
    t.mock.property(linkTimes, 'freshMs', 0)
    const ref = await sources[kind]('new', first)
    const ticket = await owner.links.create(ref, { ticket: true })
    const withHidden = await owner.links.create(ref, { ticket: true, hidden: true })
    assert.deepEqual(await filesBy(ticket), first)

    await writeLater(kind, 'new')
    assert.deepEqual(await filesBy(ticket), sent)
    assert.deepEqual(await filesBy(withHidden), [...first.slice(1), ...later].sort())

    const withholds = (path) => links.withholds(links.find(secretOf(ticket)), path.split('/'))
    assert.deepEqual(['.env', '.ssh/key', '.git/.lock', 'more.py'].map(withholds), [true, true, false, false])

    // What the link keeps is served while its target cannot be read.
    await links.step(signal)
    t.mock.method(reading, 'resolve', () => Promise.reject(new Error('nobody answers')))
    assert.deepEqual(await filesBy(ticket), sent)
  })

  for (const isReadable of [true, false])
    test(`a ticket of 0.8.0 to a ${kind} keeps the hidden files of the upgrade (readable: ${isReadable})`, async (t) => {
      t.mock.property(linkTimes, 'freshMs', 0)
      const name = `old-${isReadable}`
      const ref = await sources[kind](name, isReadable ? ['main.py'] : first)
      const ticket = await owner.links.create(ref, { ticket: true, hidden: true })
      await sources[kind](name, first)

      const failing = t.mock.method(reading, 'resolve', () => Promise.reject(new Error('nobody answers')))
      if (isReadable) failing.mock.restore()
      const table = new LinkTable(rpc.deps.store.table('links'))
      await table.put({ ...table.get(secretOf(ticket)), hidden: undefined })
      await links.step(signal)
      failing.mock.restore()

      await writeLater(kind, name)
      assert.deepEqual(await filesBy(ticket), sent)
    })
}

test('a ticket of 0.8.0 does not wait for another whose target cannot be found', async (t) => {
  const table = new LinkTable(rpc.deps.store.table('links'))
  const secrets = []
  for (const name of ['stuck', 'quick'])
    secrets.push(secretOf(await owner.links.create(await sources.name(name, first), { ticket: true, hidden: true })))

  const unstuck = Promise.withResolvers()
  const resolve = reading.resolve.bind(reading)
  t.mock.method(reading, 'resolve', async (ref, options) => {
    if (ref === 'stuck') await unstuck.promise
    return await resolve(ref, options)
  })
  for (const secret of secrets) await table.put({ ...table.get(secret), hidden: undefined })

  const stepping = links.step(signal)
  await until('its hidden files are noted', () => table.get(secrets[1]).ticketHidden === 'noted').finally(
    unstuck.resolve,
  )
  await stepping
})

test('the hidden paths of a ticket are deleted with it', async () => {
  const rowCount = () => [...rpc.deps.store.table('link-hidden').range({})].length
  const before = rowCount()
  const { url } = await owner.links.create(await sources.folder('removed', first), { ticket: true })
  assert.equal(rowCount(), before + 4)

  await owner.links.remove(url)
  assert.equal(rowCount(), before)
})
