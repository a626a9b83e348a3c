// `import --from-kubo` against a real Kubo, with faults between the two.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { describe, test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { parseIpnsName } from '../../../src/core/ipns-name.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { addText, atGateway, homesFor, open } from '../../network/open/homes.ts'
import { startKubo, withoutKubo } from '../../network/open/kubo.ts'
import { bytesOf, eventually, MiB } from '../../twins/cluster.ts'
import { Program } from '../../twins/program.ts'
import { listAt, servedBy, serving, strangerAt } from '../public/publishing/stranger.ts'

const labelsOf = async (peer) => (await Array.fromAsync(peer.pinList(), ({ label }) => label)).filter(Boolean).sort()
const kindsOf = ({ left }) => left.map(({ kind }) => kind).sort()

const emptyDirectory = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'

/** A new Kubo has pinned the empty directory. */
async function emptyKubo() {
  const kubo = await startKubo()
  await kubo.run('pin', 'rm', emptyDirectory)
  return kubo
}

const unknownCommand = Symbol('404')
const forbidden = Symbol('403')

/** Passes requests on to Kubo. `change` gets each command with its argument, answer and headers, and returns the answer. */
async function proxyTo(t, kubo, change) {
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, kubo.url)
    const answer = await fetch(kubo.url + request.url, { method: 'POST' })
    const body = await change(
      pathname.slice('/api/v0/'.length),
      searchParams.get('arg'),
      await buffer(answer.body),
      request.headers,
    )

    if (body === unknownCommand) response.writeHead(404).end()
    else if (body === forbidden) response.writeHead(403).end()
    else if (body) response.writeHead(answer.status).end(body)
    else response.destroy()
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')

  return `http://127.0.0.1:${server.address().port}`
}

describe('moving a Kubo node in', { skip: withoutKubo }, () => {
  test('pins, the file tree and names reach more members than copies, and are served', async (t) => {
    await using kubo = await emptyKubo()
    const film = bytesOf(3 * MiB, 1)
    const site = await kubo.add('welcome', '--pin-name', 'site')
    const large = await kubo.add(film, '--pin-name', 'film', '--chunker', 'rabin')
    await kubo.add('tiny', '--inline', '--wrap-with-directory')
    await kubo.run('files', 'cp', `/ipfs/${await kubo.add('only in the tree', '--pin=false')}`, '/note')
    await kubo.add('nobody needs this', '--pin=false')
    const name = await kubo.run('key', 'gen', '--type', 'rsa', 'My Site')
    await kubo.run('name', 'publish', '--allow-offline', '--key', 'My Site', site)
    const before = await kubo.run('refs', 'local')

    const { start } = await homesFor(t)
    const admin = await start('admin', { ...serving, copies: 2 })
    const request = { repo: kubo.repo }

    const planned = await admin.importKubo(kubo.url, { ...request, dryRun: true })
    assert.deepEqual([planned.copied, planned.keys.length, planned.complete], [4, 2, false])
    assert.deepEqual([await labelsOf(admin), await Array.fromAsync(admin.ipns.list())], [[], []])

    const alone = await admin.importKubo(kubo.url)
    assert.deepEqual([alone.copied, alone.lackingCopies, kindsOf(alone)], [4, 4, ['key', 'key']])
    assert.equal(alone.unpinnedBlocks, planned.unpinnedBlocks)
    assert.deepEqual(await labelsOf(admin), ['film', 'kubo-files', 'site'])

    for (const member of ['b', 'c']) await (await start(member, { copies: 2 })).join((await admin.invite()).line)
    await admin.wait()
    const unpublished = await admin.importKubo(kubo.url, request)
    assert.deepEqual([unpublished.unserved, unpublished.complete], [4, false])
    const contradictory = { private: true, publish: true }
    await assert.rejects(admin.importKubo(kubo.url, contradictory), { code: 'REQUEST_INVALID' })
    const moved = await admin.importKubo(kubo.url, { ...request, private: true })
    assert.deepEqual([moved.copied, moved.present, moved.left, moved.complete], [0, 4, [], true])
    assert.deepEqual(await listAt({ peer: admin }), [])
    const key = moved.keys.find((each) => each.key === 'My Site')
    assert.deepEqual([key.name, key.value], [`/ipns/${name}`, `/ipfs/${site}`])
    assert.match(key.note, /publish/)

    assert.equal((await admin.importKubo(kubo.url, { ...request, publish: true })).copied, 4)
    assert.equal((await admin.importKubo(kubo.url, { ...request, publish: true })).copied, 0)
    await eventually('all is served', async () => (await admin.importKubo(kubo.url, request)).complete)
    assert.deepEqual((await kubo.run('refs', 'local')).split('\n').sort(), before.split('\n').sort())
    await kubo.stop()

    await using stranger = await strangerAt(await servedBy({ peer: admin, id: admin.identity().peerId }))
    assert.equal(await stranger.ask(large), 4)
    assert.ok((await buffer(admin.cat('film'))).equals(film))
    assert.equal(await text(admin.cat('kubo-files/note')), 'only in the tree')
    await eventually('the name is published', async () =>
      (await Array.fromAsync(admin.ipns.list())).some((each) => each.key === 'My Site' && !each.note),
    )
  })

  test("the command lists what stays behind, takes IPFS Cluster's terms, and exits 1 for an incomplete pin", async () => {
    await using kubo = await emptyKubo()
    const kept = await kubo.add('kept')
    const expired = await kubo.add('expired')
    const direct = await kubo.add('direct', '--pin=false')
    await kubo.run('pin', 'add', '--recursive=false', direct)
    const film = bytesOf(MiB, 2)
    const broken = await kubo.add(film, '--pin-name', 'broken')
    for (const entry of await readdir(join(kubo.repo, 'blocks'), { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name)
      if (entry.isFile() && (await readFile(path)).includes(film.subarray(-5_000))) await rm(path)
    }

    await using program = await Program.open()
    const peer = await program.start('a')
    const elsewhere = `${Block.of(codecs.raw, Buffer.from('elsewhere')).cid}`
    const state = [
      { cid: kept, name: 'from the cluster', replication_factor_max: 5, expire_at: '2999-01-01T00:00:00Z' },
      { cid: expired, expire_at: '2001-01-01T00:00:00Z' },
      { cid: elsewhere },
    ]
    await writeFile(program.path('state'), state.map((pin) => JSON.stringify(pin)).join('\r\n'))

    const { code, lines, stderr } = await peer.run(
      'import',
      '--from-kubo',
      kubo.url,
      '--cluster-state',
      program.path('state'),
    )
    assert.equal(code, 1, stderr)
    assert.deepEqual(
      lines[0].left.map(({ kind, cid }) => [kind, cid]),
      [
        ['incomplete', broken],
        ['expired', expired],
        ['direct', direct],
        ['elsewhere', elsewhere],
        ['key', undefined],
      ],
    )
    const [pin, ...others] = (await peer.run('pin', 'ls')).lines
    assert.deepEqual(
      [pin.cid, pin.label, pin.copies, pin.expires.slice(0, 3), others],
      [kept, 'from the cluster', 5, '299', []],
    )

    await writeFile(program.path('empty'), '')
    for (const args of [
      ['--repo', kubo.repo],
      ['--from-kubo', kubo.url, '--cluster-state', program.path('empty')],
      ['--from-kubo', kubo.url, 'file.car'],
      ['--from-kubo', kubo.url, '--repo', program.path('a')],
    ])
      assert.equal((await peer.run('import', ...args)).code, 2, args.join(' '))
  })

  test('a wrong or withheld block fails its pin alone, and an interrupted run resumes', async (t) => {
    await using kubo = await emptyKubo()
    const peer = await (await homesFor(t)).start('a', serving)
    const ownCid = await addText(peer, "the cluster's own")
    await kubo.add("the cluster's own", '--cid-version=1', '--pin=false')
    await kubo.run('files', 'cp', `/ipfs/${ownCid}`, '/linked')
    const tree = await kubo.run('files', 'stat', '--hash', '/')
    const [good, garbled, cut] = [await kubo.add('good'), await kubo.add('garbled'), await kubo.add('cut')]

    const faulty = await proxyTo(t, kubo, async (command, cid, body) => {
      if (command !== 'block/get') return body
      if (cid === garbled) return Buffer.concat([body.subarray(0, -3), Buffer.from('xyz')])
      return cid === ownCid ? unknownCommand : body
    })
    const { left } = await peer.importKubo(faulty, { publish: true })
    assert.deepEqual(left.flatMap(({ cid }) => cid ?? []).sort(), [garbled, ownCid].sort())
    assert.deepEqual((await listAt({ peer })).map(({ cid }) => cid).sort(), [good, cut, emptyDirectory].sort())

    const dying = await proxyTo(t, kubo, (command, cid, body) =>
      command === 'block/get' && cid === tree ? undefined : body,
    )
    await assert.rejects(peer.importKubo(dying), { code: 'KUBO_UNREACHED' })
    assert.deepEqual((await peer.importKubo(kubo.url)).copied, 1)
  })

  test('an odd key, pin or entry stays behind alone, under a true description', async (t) => {
    await using kubo = await emptyKubo()
    const { start, path } = await homesFor(t)
    await writeFile(path('key'), Buffer.concat([Buffer.of(8, 2, 18, 32), Buffer.alloc(32, 1)]))
    await writeFile(path('block'), 'a block')
    await kubo.add('sound', '--pin-name', 'sound')
    for (const flags of [['--mhlen=20'], ['--mhtype=sha1'], ['--mhtype=sha3-224']])
      await kubo.run('block', 'put', '--pin', ...flags, path('block'))

    const film = await kubo.add(bytesOf(MiB, 3), '--pin=false')
    await kubo.run('files', 'mkdir', '-p', '/mixed/lazy')
    await kubo.run('files', 'cp', `/ipfs/${await kubo.add('my notes', '--pin=false')}`, '/mixed/notes')
    for (const to of ['/mixed/film', '/mixed/lazy/one', '/mixed/lazy/two'])
      await kubo.run('files', 'cp', `/ipfs/${film}`, to)
    await kubo.run('block', 'rm', (await kubo.run('refs', film)).split('\n')[1])

    const secp256k1 = { Name: 'wallet', Id: '16Uiu2HAm4Ms862Gnqafssgvik4JJ1LuqWMcKNipq4nm2UaoLRbeP' }
    const asked = new Set()
    const url = await proxyTo(t, kubo, (command, _, body) => {
      asked.add(command)
      return command === 'key/list' ? JSON.stringify({ Keys: [secp256k1, ...JSON.parse(body).Keys] }) : body
    })

    const peer = await start('a', open)
    const { left, keys, complete } = await peer.importKubo(url, { repo: kubo.repo })
    assert.deepEqual(left.map(({ kind, label = '' }) => `${kind} ${label}`).sort(), [
      ...['entry /mixed/film', 'entry /mixed/lazy', 'key wallet'],
      ...['unsupported ', 'unsupported ', 'unsupported '],
    ])
    assert.doesNotMatch(JSON.stringify(left), /damaged|not match/)
    assert.deepEqual([keys.length, complete, await text(peer.cat('sound'))], [1, false, 'sound'])
    assert.deepEqual(await Array.fromAsync(peer.ls('kubo-files/mixed'), ({ name }) => name), ['notes'])
    // Its memory in Kubo grows with the square of a DAG's depth.
    assert.equal(asked.has('dag/export'), false)
  })

  test('a login is sent with every call, and a record arrives exactly, even after the steps of a query', async (t) => {
    await using kubo = await emptyKubo()
    const site = await kubo.add('a site')
    const sequence = 2n ** 53n + 1n
    await kubo.run('name', 'publish', '--allow-offline', '--ttl=7s', `--sequence=${sequence}`, site)

    const url = await proxyTo(t, kubo, (command, _, body, { authorization }) => {
      if (authorization !== 'Bearer token' || command === 'name/get') return forbidden
      return command === 'routing/get' ? `{"Extra":"no route","Type":3}\n${body}` : body
    })
    const peer = await (await homesFor(t)).start('a', open)
    await assert.rejects(peer.importKubo(url), { code: 'KUBO_UNREACHED', message: /auth/ })

    const { keys, complete } = await peer.importKubo(url, { auth: 'bearer:token', repo: kubo.repo })
    const record = await partsOf(peer).local.rpc.deps.needOnline().components.ipns.resolve(parseIpnsName(keys[0].name))
    assert.deepEqual([record.value, record.sequence, record.ttlMs, complete], [`/ipfs/${site}`, sequence, 7_000, true])
  })

  test('Kubo stays needed for a name whose content is no pin, and for a pin made meanwhile', async (t) => {
    await using kubo = await emptyKubo()
    const loose = await kubo.add('in no pin', '--pin=false')
    const part = await kubo.add('in the tree', '--pin=false')
    await kubo.run('files', 'cp', `/ipfs/${part}`, '/site')
    for (const [key, cid] of Object.entries({ loose, part })) {
      await kubo.run('key', 'gen', key)
      await kubo.run('name', 'publish', '--allow-offline', '--key', key, cid)
    }

    const peer = await (await homesFor(t)).start('a', { copies: 1 })
    const request = { repo: kubo.repo, publish: true }
    const outcomeOf = ({ left, complete }) => [left.map(({ kind, cid, label }) => `${kind} ${cid ?? label}`), complete]
    assert.deepEqual(outcomeOf(await peer.importKubo(kubo.url, { repo: kubo.repo, private: true })), [
      ['name loose'],
      false,
    ])
    assert.deepEqual(outcomeOf(await peer.importKubo(kubo.url, request)), [['name loose', 'name part'], false])

    await kubo.run('pin', 'add', loose, part)
    let late = ''
    const busy = await proxyTo(t, kubo, async (command, cid, body) => {
      if (command === 'block/get' && cid === loose) late = await kubo.add('late')
      return body
    })
    assert.deepEqual(outcomeOf(await peer.importKubo(busy, request)), [[`new ${late}`], false])

    const last = await peer.importKubo(kubo.url, request)
    assert.deepEqual([...outcomeOf(last), last.unserved], [[], false, 4])
    assert.match(last.notes.join(), /public\.listen/)
  })

  test('a name keeps its value if Kubo gives out no records, and stays behind if Kubo does not resolve it', async (t) => {
    await using kubo = await emptyKubo()
    const site = await kubo.add('a site')
    await kubo.run('key', 'gen', 'www')
    await kubo.run('name', 'publish', '--allow-offline', '--key', 'www', site)
    const peer = await (await homesFor(t)).start('a', open)
    const importWithout = async (...commands) => {
      const url = await proxyTo(t, kubo, (command, _, body) => (commands.includes(command) ? unknownCommand : body))
      return await peer.importKubo(url, { repo: kubo.repo })
    }

    const refused = await importWithout('name/get', 'routing/get', 'name/resolve')
    assert.deepEqual([kindsOf(refused), refused.complete], [['key', 'key'], false])

    const { keys, complete } = await importWithout('name/get', 'routing/get')
    assert.deepEqual([keys.find(({ key }) => key === 'www').value, complete], [`/ipfs/${site}`, true])
  })

  test('Kubo stays needed for a name whose record has expired, but not for a key that was never used', async (t) => {
    await using kubo = await emptyKubo()
    const site = await kubo.add('a site')
    const name = await kubo.run('key', 'gen', 'www')
    await kubo.run('key', 'gen', 'unused')
    await kubo.run('name', 'publish', '--allow-offline', '--lifetime=1s', '--ttl=1s', '--key', 'www', site)
    const peer = await (await homesFor(t)).start('a', open)
    await eventually('it expires', () =>
      kubo.run('routing', 'get', '--offline', `/ipns/${name}`).then(
        () => false,
        () => true,
      ),
    )

    const { left, complete } = await peer.importKubo(kubo.url, { repo: kubo.repo })
    assert.deepEqual([left.map(({ kind, label }) => `${kind} ${label}`), complete], [['name www'], false])
  })

  test('content that only a name keeps gets a pin of its own', async (t) => {
    await using kubo = await emptyKubo()
    const cid = await kubo.add('a site')
    const { start } = await homesFor(t)

    for (const peer of [await start('member'), await start('open', open)]) {
      await peer.add(Buffer.from('a site'), { profile: 'unixfs-v0-2015', pin: false })
      await peer.names.set('site', cid, { pin: true })
      assert.equal((await peer.importKubo(kubo.url)).copied, 1)

      await peer.names.remove('site')
      assert.equal((await peer.status(cid)).cid, cid)
    }
  })

  test('the denylists come before the content, also without the option for the repository', async (t) => {
    await using kubo = await emptyKubo()
    const site = await kubo.add('taken down', '--wrap-with-directory')
    await mkdir(join(kubo.repo, 'denylists'))
    await writeFile(join(kubo.repo, 'denylists/own.deny'), `no rule\n/ipfs/${site}/content notice 42\n`)
    const { start } = await homesFor(t)
    const peer = await start('open', { ...open, gateway: '127.0.0.1:0' })

    await peer.importKubo(kubo.url, { dryRun: true })
    assert.deepEqual(await Array.fromAsync(peer.deny.list()), [])

    const held = await peer.importKubo(kubo.url, { yes: true })
    assert.deepEqual([held.complete, kindsOf(held), await Array.fromAsync(peer.pinList())], [false, ['denylist'], []])
    const privately = await (await start('member')).importKubo(kubo.url, { private: true })
    assert.deepEqual([privately.complete, kindsOf(privately), privately.copied], [false, ['denylist'], 1])

    const { notes, copied, complete } = await peer.importKubo(kubo.url, { skipInvalid: true, repo: kubo.repo })
    assert.match(notes.join(), /own\.deny, with 1 rule.*1 invalid line/)
    assert.equal(complete, true)
    const { cid: file } = await peer.stat(`${site}/content`)
    assert.deepEqual([copied, await atGateway(peer, site), await atGateway(peer, file)], [1, 200, 410])
  })

  test("lists are found where Kubo's environment puts them, and one that cannot be read holds the import back", async (t) => {
    const { start, path } = await homesFor(t)
    await using kubo = await startKubo({ environment: { HOME: path('kubo'), XDG_CONFIG_HOME: '' } })
    const file = await kubo.add('taken down')
    const directory = process.platform === 'linux' ? path('kubo/.config/ipfs/denylists') : join(kubo.repo, 'denylists')
    await mkdir(directory, { recursive: true })
    await writeFile(join(directory, 'a.deny'), `version: 2\n---\n/ipfs/${file}\n`)
    const peer = await start('open', open)

    assert.partialDeepStrictEqual(await peer.importKubo(kubo.url), { complete: false, copied: 0 })
    await writeFile(join(directory, 'a.deny'), `version: 1\n---\n/ipfs/${file}\n`)
    await peer.importKubo(kubo.url)
    assert.deepEqual(await Array.fromAsync(peer.deny.list(), ({ rules }) => rules), [1])
  })

  test("a private swarm's content becomes public only with a confirmation", async (t) => {
    await using kubo = await emptyKubo()
    await kubo.add('for the swarm', '--pin-name', 'secret')
    const { start } = await homesFor(t)
    const member = await start('member')
    const openPeer = await start('open', open)
    const needsYes = { code: 'CONFIRMATION_NEEDED' }

    // Without its repository, a node shows that it is public by the greeting of its swarm port.
    const hiding = (hidden) =>
      proxyTo(t, kubo, (command, _, body) => (hidden.includes(command) ? Buffer.from('{}') : body))
    const reports = []
    const onProgress = ({ note }) => reports.push(note)
    const { notes } = await openPeer.importKubo(await hiding(['repo/stat']), { dryRun: true, onProgress })
    assert.equal(reports[0], notes[0])
    assert.equal(notes.length, 1)
    assert.match(notes[0], /denylists cannot be read/)
    await assert.rejects(openPeer.importKubo(await hiding(['repo/stat', 'id'])), needsYes)

    await writeFile(join(kubo.repo, 'swarm.key'), 'a key')
    await assert.rejects(openPeer.importKubo(kubo.url), needsYes)
    await assert.rejects(member.importKubo(kubo.url, { publish: true, repo: kubo.repo }), needsYes)
    assert.deepEqual([await labelsOf(openPeer), await labelsOf(member)], [[], []])

    await member.importKubo(kubo.url)
    assert.equal((await openPeer.importKubo(kubo.url, { yes: true, repo: kubo.repo })).complete, true)
    assert.deepEqual([await labelsOf(openPeer), await labelsOf(member)], [['secret'], ['secret']])
  })
})
