// Kubo's mutable file tree on one machine, in both kinds of network. The expected CIDs and errors are Kubo 0.40.1's.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { bytesOf, Cluster, eventually } from '../../twins/cluster.ts'
import { multipart, multipartType, serve, token, treeOf } from './client.ts'

const cluster = new Cluster()
const machines = {
  member: await cluster.start('member'),
  open: await cluster.start('open', { network: 'open', gateway: '127.0.0.1:0' }),
}
const apis = { member: await serve(machines.member), open: await serve(machines.open) }
after(async () => {
  for (const api of Object.values(apis)) await api[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const { peer } = machines.member
const api = apis.member
const { files, write, read, stat, names } = treeOf(api)
const pinsOf = async (peer, options = {}) => (await Array.fromAsync(peer.pinList(options))).map(({ cid }) => cid).sort()

for (const [kind, { peer }] of Object.entries(machines)) {
  const api = apis[kind]
  const { files, write, read, stat, names } = treeOf(api)

  test(`${kind}: the tree starts empty, or from the pin of an earlier import, which outlasts it`, async () => {
    assert.equal((await stat('/')).Hash, 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn')
    assert.deepEqual(await files('ls'), { Entries: null })

    const imported = (await api.rpc('add?pin-name=kubo-files', [['old/note', 'from Kubo']])).at(-1).Hash
    assert.equal(await read('/note'), 'from Kubo')

    await write('/hello', 'Hello world')
    await files('rm?arg=/note')
    await peer.gc()
    assert.deepEqual(await names('/'), ['hello'])
    assert.equal((await stat('/hello')).Hash, 'Qmetpc7cZmN25Wcc6R27cGCAvCDqCS5GjHG4v7xABEfpmJ')
    assert.equal(await (await api.post(`cat?arg=${imported}/note&offline=true`)).text(), 'from Kubo')
  })

  test(`${kind}: a superseded root ends without the trash, but not a user's pin of it`, async () => {
    const before = (await pinsOf(peer)).length
    await write('/kept', 'pinned by the user')
    const { Hash: pinned } = await stat('/')
    await api.rpc(`pin/add?arg=${pinned}`)

    await files('rm?arg=/kept')
    await write('/passing', 'only in the tree')
    const { Hash: passing } = await stat('/passing')
    await files('rm?arg=/passing')
    await eventually('only the current root is left', async () => (await pinsOf(peer)).length === before + 1)
    assert.deepEqual(await pinsOf(peer, { removed: true }), [])

    await peer.gc()
    assert.equal(await (await api.post(`cat?arg=${pinned}/kept&offline=true`)).text(), 'pinned by the user')
    await assert.rejects(api.rpc(`block/stat?arg=${passing}&offline=true`), /not found/)
  })

  test(`${kind}: what a call removes or overwrites outlasts every collection but an admin's`, async () => {
    const { store, needOnline } = peer.rpc.deps
    const { servedContent } = needOnline().components
    const key = await api.withKey('collector')
    const pinCount = (await pinsOf(peer)).length
    const ways = {
      rm: () => files('rm?arg=/w/rm'),
      'dir/rm': () => files('rm?arg=/w/dir&recursive=true'),
      truncate: () => write('/w/truncate', 'new', 'truncate=true'),
      overwrite: () => write('/w/overwrite', 'new'),
      cp: () => files('cp?arg=/w/truncate&arg=/w/cp&force=true'),
      mv: () => files('mv?arg=/w/cp&arg=/w/mv'),
    }

    const items = {}
    for (const [name, displace] of Object.entries(ways)) {
      await write(`/w/${name}`, `before ${name}`, 'parents=true')
      items[name] = CID.parse((await stat(`/w/${name}`)).Hash)
      await displace()
    }
    const parent = CID.parse((await stat('/w')).Hash)
    await write('/w/last', 'changes only the directory')
    await eventually('the old roots are released', () => store.pins.count <= pinCount)

    const those = (matches) => Object.keys(items).filter((name) => matches(items[name]))
    if (kind === 'open') assert.deepEqual(those(servedContent.mayGive), ['truncate', 'overwrite', 'cp', 'mv'])

    await store.gc({})
    await key.rpc('repo/gc')
    assert.deepEqual([those((cid) => store.has(cid)), store.has(parent)], [Object.keys(ways), false])

    await files(`cp?arg=/ipfs/${items.rm}&arg=/w/back`)
    await peer.gc()
    assert.deepEqual(
      those((cid) => store.has(cid)),
      ['rm'],
    )
    if (kind === 'open') assert.ok(servedContent.mayGive(items.rm))
  })

  test(`${kind}: a directory to which a name points outlasts its path, until the name moves`, async () => {
    const { store, needOnline } = peer.rpc.deps
    const { servedContent } = needOnline().components
    const pinCount = (await pinsOf(peer)).length
    await write('/site/v1/page', 'by a name', 'parents=true')
    await write('/site/v2/page', 'by an IPNS name', 'parents=true')
    await write('/secret', 'removed later')
    const [named, published, secret] = (
      await Promise.all(['/site/v1', '/site/v2', '/secret'].map((path) => stat(path)))
    ).map(({ Hash }) => Hash)
    await peer.names.set('site', named)
    await peer.names.publish(published)

    await files('rm?arg=/site&recursive=true')
    await files('rm?arg=/secret')
    await eventually('only the two parts stay', () => store.pins.count <= pinCount + 2)
    await peer.gc()
    const pageOf = async (cid) => await (await api.post(`cat?arg=${cid}/page&offline=true`)).text()
    assert.deepEqual([await pageOf(named), await pageOf(published)], ['by a name', 'by an IPNS name'])
    assert.ok(!store.has(CID.parse(secret)))
    if (kind === 'open') assert.ok([named, published].every((cid) => servedContent.mayGive(CID.parse(cid))))

    await peer.names.remove('site')
    await peer.names.publish('bafkqaaa')
    await eventually('the parts are released', async () => (await pinsOf(peer)).length === pinCount)
    if (kind === 'member')
      for (const cid of await pinsOf(peer, { removed: true })) await peer.pinRemove(cid, { now: true })
  })

  test(`${kind}: calls at the same time all take effect, and one that fails does so alone`, async () => {
    const wanted = Array.from({ length: 12 }, (_, at) => `file-${at}`)
    const writes = wanted.map((name) => write(`/many/${name}`, name, 'parents=true'))
    const twice = await Promise.allSettled([files('mkdir?arg=/once'), files('mkdir?arg=/once'), ...writes])

    assert.equal(twice.filter(({ status }) => status === 'rejected').length, 1)
    await peer.gc()
    assert.deepEqual(await names('/many'), wanted.sort())
    for (const name of wanted) assert.equal(await read(`/many/${name}`), name)
  })
}

test('an open peer serves the path that a name has in an old tree, but not what was removed beside it', async () => {
  const { peer } = machines.open
  const { files, write, stat } = treeOf(apis.open)
  const { store, needOnline } = peer.rpc.deps
  const isServed = (cid) => needOnline().components.servedContent.refusalOf(cid, 'roots') === undefined
  const cidOf = async (path) => CID.parse((await stat(path)).Hash)
  const pinCount = store.pins.count

  const paths = ['/p/blog/post', '/p/docs/page', '/p/hidden', '/q/shop/item', '/q/hidden']
  for (const path of paths) await write(path, `in ${path}`, 'parents=true')
  const [post, page, hidden, item, besideItem, root, p, q, docs] = await Promise.all(
    [...paths, '/', '/p', '/q', '/p/docs'].map(cidOf),
  )
  await peer.names.publish(`/ipfs/${root}/p/blog`)
  await peer.names.set('docs', `${root}/p/docs`)
  await peer.names.set('shop', `${q}/shop`)

  for (const path of ['/p', '/q']) await files(`rm?arg=${path}&recursive=true`)
  assert.ok(!isServed(hidden))
  await eventually('a directory in the tree is reduced to its named path too', () => !isServed(besideItem))

  await peer.gc()
  for (const cid of [root, p, q, post, page, item]) assert.ok(store.has(cid) && isServed(cid), `${cid}`)
  assert.ok(!store.has(hidden))
  await assert.rejects(peer.pinRemove(`${docs}`), { code: 'STILL_NAMED' })
  assert.doesNotMatch((await peer.names.set('docs', `${root}/p/docs`)).note, /not the root of a pin/)

  await peer.names.publish('bafkqaaa')
  await eventually('each path ends with its own name', () => !isServed(post))
  assert.ok(isServed(root) && isServed(page))

  for (const name of ['docs', 'shop']) await peer.names.remove(name)
  await eventually('the paths are released', () => store.pins.count === pinCount)
})

test('a removed pin stays in the trash when the tree passes through its content', async () => {
  await write('/trashed', 'restorable')
  const { Hash: root } = await stat('/')
  await api.rpc(`pin/add?arg=${root}`)
  await files('rm?arg=/trashed')
  await api.rpc(`pin/rm?arg=${root}`)

  await write('/trashed', 'restorable')
  assert.equal((await stat('/')).Hash, root)
  await files('rm?arg=/trashed')
  assert.deepEqual(await pinsOf(peer, { removed: true }), [root])
})

test('write overwrites, appends, pads and truncates', async () => {
  await assert.rejects(api.rpc('files/write?arg=/new', [['', 'x']]), { message: 'file does not exist' })
  await assert.rejects(write('/no/parent', 'x'), { message: 'file does not exist' })

  await write('/text', 'hello world')
  await write('/text', 'J')
  await write('/text', '!?', 'offset=11&count=1')
  await write('/text', 'end', 'offset=14')
  assert.equal(await read('/text'), 'Jello world!\0\0end')
  assert.equal(await read('/text&offset=6&count=5'), 'world')
  await assert.rejects(files('read?arg=/text&offset=18'), /past end of file/)

  await write('/text', 'x', 'truncate=true&offset=1')
  assert.equal(await read('/text'), '\0x')
  await assert.rejects(write('/text/below', 'x', 'parents=true'), /Not a directory/)
  await assert.rejects(write('/many', 'x'), /was not a file/)

  const large = bytesOf(700_000, 1)
  await write('/large', large)
  await write('/large', large, 'offset=300000')
  const expected = Buffer.concat([large.subarray(0, 300_000), large])
  assert.ok(expected.equals(await (await api.post('files/read?arg=/large')).bytes()))
})

test('mkdir, cp, mv and rm replace only what Kubo does, and lose nothing by a wrong path', async () => {
  await files('mkdir?arg=/a/b&parents=true')
  await files('mkdir?arg=/a/b&parents=true')
  await write('/a/one', '1')
  await files(`cp?arg=/ipfs/${await api.add('2', 'pin=false')}&arg=/a/two`)
  await files('cp?arg=/a/one&arg=/a/b/')
  const { Hash: before } = await stat('/')

  for (const [call, error] of [
    ['mkdir?arg=/a', /already exists/],
    ['mkdir?arg=/a/one&parents=true', /already exists/],
    ['mkdir?arg=/x/y', /does not exist/],
    ['mkdir?arg=x', /leading slash/],
    ['mkdir?arg=/%ff', /UTF-8/],
    ['cp?arg=/a/one&arg=/a/two', /already has entry/],
    ['cp?arg=/a/one&arg=/a/b&force=true', /already has entry/],
    ['cp?arg=/a/one&arg=/x/y', /does not exist/],
    ['mv?arg=/a/one&arg=/a/b', /already has entry/],
    ['mv?arg=/a/b&arg=/a/one', /already has entry/],
    ['mv?arg=/a&arg=/a/b', /into itself/],
    ['mv?arg=/&arg=/a', /root/],
    ['rm?arg=/a', /use -r/],
    ['rm?arg=/a/..&force=true', /cannot delete root/],
    ['read?arg=/a', /not a file/],
  ])
    await assert.rejects(files(call), error, call)
  await files('mv?arg=/a/one&arg=/a/one')
  await files('rm?arg=/x/y&force=true')
  assert.deepEqual(await files('flush'), { Cid: before })

  await files('cp?arg=/a/two&arg=/a/b/one&force=true')
  await files('mv?arg=/a/one&arg=/a/two')
  await files('mv?arg=/a/two&arg=/a/b')
  assert.deepEqual([await read('/a/b/one'), await read('/a/b/two')], ['2', '1'])

  await assert.rejects(files('rm?arg=/a/none&arg=/a/b&recursive=true'), { message: '/a/none: file does not exist' })
  assert.deepEqual(await names('/a'), [])
})

test('each entry keeps its kind of CID, its mode and whether it has a time', async () => {
  await files('mkdir?arg=/v1&cid-version=1')
  await write('/v1/deep/file', 'raw', 'parents=true')
  const hashes = await Promise.all(
    ['/', '/v1', '/v1/deep', '/v1/deep/file'].map(async (path) => (await stat(path)).Hash),
  )
  assert.match(hashes.join(' '), /^Qm\w+ bafybei\w+ bafybei\w+ bafkrei\w+$/)

  await files('cp?arg=/large&arg=/v1/')
  for (const path of ['/', '/v1', '/v1/deep/file', '/large']) {
    await files(`chmod?arg=0640&arg=${path}`)
    await files(`touch?arg=${path}&mtime=5`)
    const { Mode, Mtime } = await stat(path)
    assert.deepEqual([Mode.slice(-3), Mtime], ['640', 5])
  }

  await write('/v1/deep/file', 'w', 'offset=3')
  const { Mode, Mtime } = await stat('/v1/deep/file')
  assert.deepEqual([await read('/v1/deep/file'), Mode, Mtime > 5], ['raww', '0640', true])

  await files('chcid?arg=/many&cid-version=1')
  assert.match((await stat('/many')).Hash, /^bafybei/)
})

test('add links what it has added into the tree', async () => {
  await files('mkdir?arg=/added')
  const parts = [
    ['site/index.html', 'page'],
    ['note', 'text'],
  ]
  await api.rpc('add?to-files=/added/&pin=false', parts)
  await api.add('renamed', 'to-files=/added/other')
  await assert.rejects(api.rpc('add?to-files=/added/both&pin=false', parts), /only one entry/)
  await assert.rejects(api.add('x', 'to-files=/added/&only-hash=true'), /not compatible/)

  await peer.gc()
  assert.deepEqual(await names('/added'), ['note', 'other', 'site'])
  assert.equal(await read('/added/site/index.html'), 'page')
})

test('a write needs a complete request, but no closing boundary', async () => {
  const body = multipart([['', 'whole']]).subarray(0, -'\r\n--frontier--\r\n'.length)
  const headers = { 'content-type': multipartType, authorization: `Bearer ${token}` }
  assert.equal((await api.send('POST', '/api/v0/files/write?arg=/upload&create=true', body, headers)).status, 200)

  for (const framing of [{}, { 'content-length': 10_000 }]) {
    const url = `${api.address}/api/v0/files/write?arg=/upload&truncate=true&count=2`
    const upload = request(url, { method: 'POST', headers: { ...headers, ...framing } }).on('error', () => {})
    await new Promise((resolve) => upload.write(body, resolve))
    // An unfinished upload holds up no other call.
    await files('mkdir?arg=/meanwhile&parents=true')

    const closed = once(upload.socket, 'close')
    upload.socket.end()
    await closed
  }
  await files('rm?arg=/meanwhile&force=true')
  assert.equal(await read('/upload'), 'whole')
})

test('a read-only key only reads, and no key publishes the tree', async () => {
  const reader = treeOf(await api.withKey('reader', { readOnly: true }))
  assert.equal(await reader.read('/hello'), 'Hello world')
  for (const call of 'write mkdir cp mv rm chmod touch chcid'.split(' '))
    await assert.rejects(reader.files(`${call}?arg=/hello`), { status: 403 }, call)

  const publisher = treeOf(await api.withKey('publisher', { publish: true }))
  await publisher.write('/deployed', 'not public')
  await publisher.files('cp?arg=/deployed&arg=/copy')
  assert.deepEqual(await Array.fromAsync(peer.publishList()), [])
})

test('cp reaches no private folder, not even through a directory', async () => {
  machines.member.write('diary/page', 'a private page')
  await peer.folders.share(machines.member.at('diary'), { private: true })
  await peer.wait()
  const { cid } = await peer.stat('diary/page')
  const node = JSON.stringify({
    Data: { '/': { bytes: 'CAE' } },
    Links: [{ Hash: { '/': cid }, Name: 'a', Tsize: 14 }],
  })
  const key = await api.withKey('copier')
  const directory = (await key.rpc('dag/put?store-codec=dag-pb', [['', node]]))[0].Cid['/']

  for (const client of [api, key]) {
    for (const source of [cid, directory, `${directory}/a`])
      await assert.rejects(client.rpc(`files/cp?arg=/ipfs/${source}&arg=/leak&offline=true`), /private|not found/)
  }
  await assert.rejects(stat('/leak'), /does not exist/)
})

test("on an open peer, cp does not make a link's content public", async () => {
  const { open } = machines
  const { files } = treeOf(apis.open)
  const path = open.write('letter/text', 'only for those with the link')
  await open.peer.links.create(open.at('letter'))
  const { cid } = await open.peer.add(path, { onlyHash: true })
  const node = JSON.stringify({
    Data: { '/': { bytes: 'CAE' } },
    Links: [{ Hash: { '/': cid }, Name: 'a', Tsize: 28 }],
  })
  const directory = (await apis.open.rpc('dag/put?store-codec=dag-pb', [['', node]]))[0].Cid['/']

  for (const source of [cid, directory, `${directory}/a`])
    await assert.rejects(files(`cp?arg=/ipfs/${source}&arg=/leak`), /not public/)

  await open.peer.pinAdd(cid)
  await files(`cp?arg=/ipfs/${directory}&arg=/pinned`)
})

test("the tree's name is a REF, and leaves a user's names alone", async () => {
  await peer.names.set('kubo-files', 'mine')
  await write('/by-ref', 'read by its REF')

  assert.equal((await peer.names.get('kubo-files')).value, 'mine')
  assert.equal((await peer.stat('/kubo-files/by-ref')).cid, (await stat('/by-ref')).Hash)

  const { value } = await peer.names.get('/kubo-files')
  await peer.names.set('/kubo-files', 'no CID')
  await assert.rejects(write('/x', 'x'), /name set/)
  await peer.names.set('/kubo-files', value, { pin: true })
  assert.equal(await read('/by-ref'), 'read by its REF')
})

test('pin/rm of content that a name keeps suggests only what a client of Kubo can do', async () => {
  const refusal = async (cid) => (await (await api.post(`pin/rm?arg=${cid}`)).json()).Message

  await write('/kept', 'by the tree')
  const { Hash: root } = await stat('/')
  assert.match(await refusal(root), /root of the file tree.*'ipfs files rm'$/)
  await files('rm?arg=/kept')
  assert.ok(!(await pinsOf(peer)).includes(root))

  const { cid } = await peer.add(Buffer.from('by a name'))
  await peer.names.set('kept', cid)
  assert.match(await refusal(cid), /run 'potluck name rm kept' first$/)
  await peer.names.remove('kept')

  await peer.names.publish(cid)
  assert.match(await refusal(cid), /'ipfs name publish' first$/)
})

test('two trees that meet at a join are merged, with both sides of each clash', async () => {
  const joiner = await cluster.start('joiner')
  await using other = await serve(joiner)
  const theirs = treeOf(other)
  const ourFiles = { ours: '1', same: '2', 'd/both.txt': '3', 'd/both (conflict).txt': '4', x: '5', 'y/in': '6' }
  const theirFiles = { theirs: '7', same: '2', 'd/both.txt': '8', 'x/in': '9', y: '10' }
  for (const [path, text] of Object.entries(ourFiles)) await write(`/j/${path}`, text, 'parents=true')
  for (const [path, text] of Object.entries(theirFiles)) await theirs.write(`/j/${path}`, text, 'parents=true')
  const { value: before } = await peer.names.get('/kubo-files')

  await joiner.peer.join((await peer.invite()).line)
  await eventually('the merge is committed without a call', async () => {
    const { value, conflicts } = await peer.names.get('/kubo-files')
    return value !== before && conflicts.length === 0
  })

  assert.deepEqual(await theirs.names('/j'), ['d', 'ours', 'same', 'theirs', 'x', 'x (conflict)', 'y', 'y (conflict)'])
  const textsOf = (...paths) => Promise.all(paths.map((path) => theirs.read(`/j/${path}`)))
  assert.deepEqual(await textsOf('x (conflict)', 'x/in', 'y (conflict)', 'y/in'), ['5', '9', '10', '6'])
  assert.deepEqual((await textsOf('d/both.txt', 'd/both (conflict 2).txt')).sort(), ['3', '8'])
  assert.deepEqual([await read('/j/d/both (conflict).txt'), await read('/j/theirs')], ['4', '7'])
})
