// Links, access keys and devices belong to a folder, not to its name. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { silentLog } from '../../../../src/base/log.ts'
import { storedKeys } from '../../../../src/peer/access-keys/record.ts'
import { devicePeer } from '../../../../src/peer/operations/devices/device-peer.ts'
import { LinkTable } from '../../../../src/peer/sharing/links/link-table.ts'
import { LinkReachability } from '../../../../src/peer/sharing/links/reachability.ts'
import { householdOf } from '../../idle/household.ts'

const { signal } = new AbortController()
const bytesOf = (text) => Readable.from([Buffer.from(text)])

/** With `isOld`, links and keys are stored as potluck 0.5.0 did. */
async function started(t, { isOld = false } = {}) {
  t.mock.method(LinkReachability.prototype, 'base', async () => ({ url: '', opens: 'machine' }))
  if (isOld) {
    const { encode } = storedKeys
    t.mock.method(storedKeys, 'encode', (key) => encode({ ...key, plainIds: undefined }))
    for (const name of ['put', 'storing']) {
      const store = LinkTable.prototype[name]
      t.mock.method(LinkTable.prototype, name, function (link) {
        return store.call(this, { ...link, source: undefined })
      })
    }
  }

  const home = await householdOf({ folders: 0, capacities: [1e9, 1e9] })
  t.after(() => home[Symbol.dispose]())
  const [{ peer }, other] = home

  const step = async (promise) => {
    const result = await home.call(promise)
    await home.run(6_000)
    return result
  }
  const folder = async (name, text, options) => {
    await step(peer.folders.create(name, { yes: true, ...options }))
    await step(peer.folders.put(name, 'file', bytesOf(text)))
  }
  const name = async (key, text) => {
    const { cid } = await step(peer.add(bytesOf(text)))
    await step(peer.names.set(key, String(cid)))
  }
  const link = async (ref, at = peer) => {
    const { url } = await step(at.links.create(ref))
    const read = async () => {
      const cid = await at.links.shownBy(at.links.find(url.split('/').at(-1)), {})
      return (await Array.fromAsync(at.cat(String(cid)), (piece) => Buffer.from(piece))).join('')
    }
    return () => step(read().catch(({ code }) => code))
  }
  const read = (ref) => step(Array.fromAsync(peer.cat(ref), (piece) => Buffer.from(piece)).then((all) => all.join('')))

  return { peer, other, step, folder, name, link, read }
}

for (const isOld of [false, true]) {
  const age = isOld ? 'of 0.5.0' : 'of today'

  for (const [was, is] of [
    [false, false],
    [true, false],
    [false, true],
  ])
    test(`a link ${age} ends with its folder (private: ${was}, its namesake: ${is})`, async (t) => {
      const { peer, step, folder, link } = await started(t, { isOld })
      await folder('docs', 'minutes', { private: was })
      const visit = await link('docs/file')
      assert.equal(await visit(), 'minutes')

      await step(peer.folders.remove('docs', { yes: true }))
      await folder('docs', 'diagnosis', { private: is })
      assert.equal(await visit(), 'REF_NOT_FOUND')

      t.mock.method(peer.reading, 'resolve').mock.mockImplementationOnce(() => Promise.reject({ code: 'TIMED_OUT' }))
      assert.equal(await visit(), 'TIMED_OUT', 'a failed lookup does not bring the old content back')
    })

  test(`a link ${age} does not move between a folder and a name`, async (t) => {
    const { peer, other, step, folder, name, link } = await started(t, { isOld })
    await folder('docs', 'minutes')
    await name('news', 'first')
    const toFolder = await link('docs', other.peer)
    const toName = await link('news')

    await step(peer.folders.remove('docs', { yes: true }))
    await name('docs', 'diagnosis')
    await name('news', 'second')
    assert.deepEqual([await toFolder(), await toName()], ['REF_NOT_FOUND', 'second'])

    await step(peer.names.remove('news'))
    await folder('news', 'diagnosis')
    assert.equal(await toName(), 'REF_NOT_FOUND')
  })

  test(`a key and a device ${age} end with their folder, unless the key creates it again`, async (t) => {
    const { peer, other, step, folder } = await started(t, { isOld })
    const { keys, served } = other.peer
    await folder('docs', 'minutes')
    const { id } = await step(peer.keys.create('club', { folders: ['docs'] }))
    const device = await step(keys.createForDevice((await step(keys.termsForDevice({ taken: [] }))).terms))

    const access = async () => {
      const grant = await keys.byId(id)
      const phone = devicePeer({ peer: other.peer, grant: await keys.stateOfDevice(device.id), log: silentLog, signal })
      return {
        opens: await served.open(grant, 'docs', 'read', { signal }).then(Boolean, ({ code }) => code),
        lists: await served.names(grant, {}),
        phone: await Array.fromAsync(phone.folders.list(), ({ name }) => name),
      }
    }
    assert.deepEqual(await step(access()), { opens: true, lists: ['docs'], phone: ['docs'] })

    await step(peer.folders.remove('docs', { yes: true }))
    await folder('docs', 'diagnosis')
    assert.deepEqual(await step(access()), { opens: 'ROLE_REFUSED', lists: [], phone: [] })
    for (const { problem } of await step(Array.fromAsync(keys.list()))) assert.match(problem, /an earlier folder/)

    await step(peer.folders.remove('docs', { yes: true }))
    await step(peer.served.create(await step(keys.byId(id)), 'docs', {}))
    assert.deepEqual(await step(access()), { opens: true, lists: ['docs'], phone: [] })
  })
}

test('a link follows its folder past a longer name, out of the trash, and into a private folder', async (t) => {
  const { peer, step, folder, name, link } = await started(t)
  await folder('docs', 'minutes')
  const visit = await link('docs/file')

  // As 0.8.0 allowed it.
  await step(peer.rpc.deps.needOnline().components.names.set('docs/file', 'text'))
  await name('docs/file', 'diagnosis')
  assert.equal(await visit(), 'minutes')
  await step(peer.names.remove('docs/file'))

  await step(peer.folders.remove('docs', { yes: true }))
  await step(peer.pinRestore('docs'))
  assert.equal(await visit(), 'minutes')

  await step(peer.folders.set('docs', { private: true, yes: true }))
  await step(peer.folders.put('docs', 'file', bytesOf('agenda')))
  assert.equal(await visit(), 'agenda')
})

test("a reader's link ends when the reader is revoked", async (t) => {
  const { peer, other, step, folder, link } = await started(t)
  await folder('docs', 'minutes', { private: true })
  await step(peer.folders.grant('docs', other.sim.peer))
  await step(other.peer.folders.put('docs', 'file', bytesOf('agenda')))
  const visit = await link('docs/file', other.peer)

  await step(peer.folders.revoke('docs', other.sim.peer))
  assert.equal(await visit(), 'REF_NOT_FOUND')
})

for (const isPrivate of [false, true])
  test(`a link ends at once with its folder, and is listed as gone (private: ${isPrivate})`, async (t) => {
    const { peer, step, folder } = await started(t)
    await folder('docs', 'minutes', { private: isPrivate })
    const { url } = await step(peer.links.create('docs'))
    await step(peer.links.create('docs/file'))
    const visit = () => peer.links.shownBy(peer.links.find(url.split('/').at(-1)), {})
    const listed = () => step(Array.fromAsync(peer.links.list(), ({ gone }) => gone))

    const visitAroundRemoval = async () => {
      await visit()
      await peer.folders.remove('docs', { yes: true })
      await assert.rejects(visit(), { code: 'REF_NOT_FOUND' })
    }
    await step(visitAroundRemoval())
    assert.deepEqual(await listed(), [true, true])

    await step(peer.pinRestore('docs'))
    assert.deepEqual(await listed(), [undefined, undefined])
  })

test('a download through a link ends when its folder is removed, but not when it is made private', async (t) => {
  const { peer, other, step, folder } = await started(t)
  const ended = []
  for (const name of ['removed', 'converted']) {
    await folder(name, name)
    for (const { links } of [peer, other.peer]) {
      const { url } = await step(links.create(name))
      const download = (signal) => once(signal, 'abort').then(() => ended.push(name))
      void links.whileOpen(links.find(url.split('/').at(-1)), {}, download)
    }
  }

  await step(peer.folders.remove('removed', { yes: true }))
  await step(peer.folders.set('converted', { private: true, yes: true }))
  assert.deepEqual(ended, ['removed', 'removed'])
})

for (const isPrivate of [false, true])
  test(`a word is not made both a folder and a name (private: ${isPrivate})`, async (t) => {
    const { peer, other, step, folder, name } = await started(t)
    const refused = (promise) => assert.rejects(step(promise), { code: 'NAME_TAKEN' })
    await folder('docs', 'minutes', { private: isPrivate })
    await name('news', 'first')

    const at = isPrivate ? peer : other.peer
    await refused(at.names.set('docs', 'text'))
    await refused(at.dag.put(bytesOf('{}'), { name: 'docs' }))
    await refused(at.add(bytesOf('release'), { expiresWith: 'docs' }))
    await refused(at.names.set('docs/sub/deep', 'text'))

    await name('team/list', 'third')
    for (const word of ['news', 'news/old', 'team'])
      await refused(peer.folders.create(word, { private: isPrivate, yes: true }))
    await step(peer.folders.create('team/lists', { private: isPrivate, yes: true }))
    await refused(peer.names.set('team', 'text'))
    await step(at.names.set('docs2/sub', 'text'))

    await step(peer.folders.remove('docs', { yes: true }))
    await name('docs', 'second')
    await refused(peer.pinRestore('docs'))
  })

test('a word that has become both is refused with a spelling for each, and links keep their targets', async (t) => {
  const { peer, step, folder, name, link, read } = await started(t)
  await folder('docs', 'minutes')
  const toFolder = await link('docs/file')

  // As if it was set during a partition.
  await step(peer.rpc.deps.needOnline().components.names.set('docs', 'text'))
  await name('docs', 'release')

  const error = await read('docs/file').catch((error) => error)
  assert.equal(error.code, 'REF_AMBIGUOUS')
  for (const call of [() => peer.links.create('docs'), () => peer.status('docs'), () => peer.names.publish('docs')])
    await assert.rejects(step(call()), { code: 'REF_AMBIGUOUS' })
  assert.match((await step(peer.status())).notices.join(), /'docs' is both a folder and a name/)

  const [, folderRef, nameRef] = /write (\S+) for the folder, or (\S+) for the name/.exec(error.message)
  assert.deepEqual([await read(`${folderRef}/file`), await read(nameRef)], ['minutes', 'release'])
  const toName = await link(nameRef)
  assert.deepEqual([await toFolder(), await toName()], ['minutes', 'release'])
})

test('a name and a folder of which one is a path below the other are refused in the same way', async (t) => {
  const { peer, step, folder, name, read } = await started(t)
  await folder('docs', 'minutes')
  await folder('team/docs', 'rules')
  await step(peer.folders.put('docs', 'other', bytesOf('beside')))

  // As 0.8.0 allowed it.
  for (const word of ['docs/file', 'team']) await step(peer.rpc.deps.needOnline().components.names.set(word, 'text'))
  await name('docs/file', 'release')

  const ref = 'docs/file'
  for (const call of [() => peer.links.create(ref), () => peer.status(ref), () => peer.names.publish(ref)])
    await assert.rejects(step(call()), { code: 'REF_AMBIGUOUS' })
  await assert.rejects(read('team/docs/file'), /'team\/docs' is both a folder and a path below the name 'team'/)
  const notices = (await step(peer.status())).notices.join()
  assert.match(notices, /'docs\/file' is both a path in the folder 'docs' and a name/)
  assert.match(notices, /'team\/docs' is both/)

  const { message } = await read('docs/file').catch((error) => error)
  const [, folderRef, nameRef] = /write (\S+) for the folder, or (\S+) for the name/.exec(message)
  assert.deepEqual([await read(folderRef), await read(nameRef)], ['minutes', 'release'])
  assert.equal(await read('docs/other'), 'beside')
})
