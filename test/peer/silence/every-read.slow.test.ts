// Runs every reading operation of src/api, and the reads of each protocol, on six members while some are silent. An
// answer must equal the one that the same member gives once all are back, or be marked, or be an error to retry.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { operations } from '../../../src/api/operations.ts'
import { readCommands } from '../../../src/interfaces/http/kubo/read-commands.ts'
import { describeError } from '../../../src/peer/home/errors.ts'
import { contentOf, simulatedCluster, textOf } from './cluster.ts'
import { protocolsOf } from './protocols.ts'

const names = Array.from({ length: 12 }, (_, at) => `item/${at}`)
const folders = ['item-a', 'item-b', 'item-private']

function* declared(group = operations, path = []) {
  for (const [name, one] of Object.entries(group))
    if (one.path) yield [[...path, name].join('.'), one]
    else yield* declared(one, [...path, name])
}

/** Operations that only read, but need more than a token for reading. */
const managed = ['keys.list', 'pinOrphans']
const reading = [...declared()].filter(([name, { allows }]) => allows === 'read' || managed.includes(name))

const each = (field) => (all) => all.map((one) => one[field]).sort()
const isStale = (answer) => answer.stale === true
/** For a report on this machine's own state, which differs from one moment to the next. It must not fail. */
const local = { facts: () => 'answered', isLocal: true }

/** By default the whole answer is compared. `facts` leaves out what rightly depends on who is online. */
const comparisons = {
  stat: { facts: ({ cid, size, type }) => [cid, size, type] },
  find: { facts: (found) => found.length > 0 },
  'browse.providers': { facts: (found) => found.length > 0 },
  'browse.zip': { facts: (zip) => zip.match(/first|second/g) },
  pinList: { facts: each('cid') },
  status: { facts: ({ cid, copies }) => [cid, copies] },
  members: { facts: each('peerId') },
  machines: {
    facts: (all) =>
      JSON.stringify(all)
        .match(/"name":"\w+"/g)
        ?.sort(),
  },
  'names.get': { facts: ({ value }) => value, isMarked: (answer) => answer.value !== null && isStale(answer) },
  'names.watch': { facts: each('name'), options: { initial: true }, count: names.length },
  'names.resolve': { facts: ({ value }) => value },
  'ipns.watch': { facts: each('value'), count: 1 },
  'ipns.list': { facts: each('name') },
  'folders.list': { facts: each('name') },
  'folders.status': { facts: (all) => all.map(({ name, files, size, keepMs }) => [name, files, size, keepMs]) },
  'overview.activity': { facts: (all) => all.filter(({ about }) => about === 'content') },
  'overview.risk': { facts: ({ verdict }) => verdict, isMarked: ({ verdict }) => verdict !== 'nothing' },
  stopCheck: { facts: ({ ok }) => ok, isMarked: ({ ok }) => !ok },
  'overview.search': { facts: (all) => each('name')(all.filter(({ folder }) => !folder)) },
  'overview.content': {
    facts: ({ pins }) => pins.map(({ cid, label }) => [cid, label]),
    isMarked: ({ partial }) => partial,
  },
  'overview.space': local,
  'overview.usable': local,
  'disks.list': local,
  events: { ...local, count: 1 },
  peers: local,
  verify: local,
  doctor: local,
}

/** The lists of positional arguments with which to call an operation. */
function argumentsOf(name, { positional }, { cids, record, self }) {
  const fields = Object.keys(positional?.fields ?? {}).join()
  if (name === 'names.resolve' || name === 'ipns.watch') return [[self]]
  if (name === 'diff') return [[cids[0], cids[1]], ...folders.map((folder) => [names[0], `${folder}/dir`])]
  if (name.startsWith('browse.')) {
    const path = name === 'browse.read' ? 'dir/second' : 'dir'
    const inFolders = folders.map((folder) => [`${folder}/${path}`])
    return name === 'browse.providers' ? cids.map((cid) => [cid]) : inFolders
  }
  if (name === 'dag.get') return [[record], ['record']]
  if (name.startsWith('folders.') && fields) {
    const file = ['folders.files', 'folders.browse', 'folders.zip'].includes(name) ? 'dir' : 'dir/first'
    const rest = { name: [], 'name,file': [file], 'name,sinceMs': [0] }[fields]
    return folders.map((folder) => [folder, ...rest])
  }

  const path = name === 'ls' ? 'dir' : 'dir/second'
  const refs = [...cids, ...names.slice(0, 2), 'item.0']
  if (name !== 'status' && name !== 'find') refs.push(...folders.map((folder) => `${folder}/${path}`))
  const values = { ref: refs, name: names, prefix: ['item/'], words: ['item'], machine: [undefined] }
  return fields ? values[fields].map((value) => [value]) : [[]]
}

async function resultOf(answer, { gives }, count) {
  if (gives === 'one') return await answer
  if (gives === 'bytes') return await textOf(answer)

  const all = []
  for await (const one of answer) if (all.push(one) === count) break
  return all
}

function* operationProbes({ peer, sim }, stored) {
  for (const [name, operation] of reading) {
    const [first, second] = name.split('.')
    const method = second ? peer[first][second] : peer[first].bind(peer)
    const { options = {}, count, ...comparison } = comparisons[name] ?? {}
    // An archive has the time of the request.
    if (name === 'folders.zip') comparison.facts = (zip) => zip.match(/first|second/g)

    for (const given of argumentsOf(name, operation, { ...stored, self: sim.peer }))
      yield {
        ...comparison,
        title: `${name} ${given.join(' ')}`,
        mayWait: operation.gives === 'watch',
        async ask() {
          if (first !== 'browse') return await resultOf(method(...given, options), operation, count)

          const { view } = await peer.browse.open(given[0])
          return await resultOf(method(view), operation, count)
        },
      }
  }
}

function* protocolProbes(clients, { cids }) {
  const facts = (body) => [...new Set(body.match(/item-\w+|first|second|baf\w{50,}|content \d/g))].sort()
  const probe = (protocol, ...request) => ({
    title: `${protocol} ${request.join(' ')}`,
    ask: () => clients[protocol](...request),
    facts,
  })

  yield probe('s3', 'GET', '/')
  yield probe('webdav', 'PROPFIND', '/')
  for (const folder of folders.slice(0, 2)) {
    for (const path of ['', '/dir/second']) yield probe('s3', 'HEAD', `/${folder}${path}`)
    for (const path of ['?list-type=2', '?versions=', '/dir/second']) yield probe('s3', 'GET', `/${folder}${path}`)
    yield probe('webdav', 'PROPFIND', `/${folder}/dir/`)
    yield probe('webdav', 'GET', `/${folder}/dir/second`)
    for (const path of ['dir/', 'dir/second']) yield probe('gateway', `/name/${folder}/${path}`)
  }
  for (const name of names) yield probe('gateway', `/name/${name}`)

  for (const command of ['pin/ls', 'pin/ls?stream=true', 'pin/verify?verbose=true']) yield probe('kubo', command)
  for (const cid of cids) {
    yield probe('gateway', `/ipfs/${cid}`)
    for (const command of [...Object.keys(readCommands), 'pin/ls']) yield probe('kubo', `${command}?arg=/ipfs/${cid}`)
  }
}

/** Two members write, so that a folder has two heads. */
async function fill(machines) {
  const [{ peer }, { peer: other }] = machines
  const cids = []
  for (let at = 0; at < 4; at++) cids.push((await peer.add(contentOf(`content ${at}`), { label: `item.${at}` })).cid)
  for (const [at, name] of names.entries())
    for (const value of ['earlier', cids[at % cids.length]]) await peer.names.set(name, value, { w: 'all' })

  for (const folder of folders) {
    const isPrivate = folder.endsWith('private')
    await peer.folders.create(folder, { private: isPrivate })
    if (isPrivate) for (const { sim } of machines.slice(1)) await peer.folders.grant(folder, sim.peer)
    await peer.folders.put(folder, 'dir/first', contentOf(`first of ${folder}`))
    await peer.folders.snapshot(folder, 'early')
    await other.folders.put(folder, 'dir/second', contentOf(`second of ${folder}`))
  }

  const { cid: record } = await peer.dag.put(contentOf('{"a":1}'))
  await peer.names.set('record', record)
  await machines.at(-1).peer.names.publish(record)
  await peer.ipns.create('www')

  const keys = []
  for (const name of ['one', 'two', 'three']) keys.push(await peer.keys.create(name))
  return { cids, record, key: keys[0] }
}

const outcomeOf = ({ ask, facts = (answer) => answer, isMarked }) =>
  ask().then(
    (answer) => ({ facts: facts(answer), isMarked: isMarked?.(answer) }),
    (error) => ({ status: error.status ?? describeError(error).http, message: error.message }),
  )

function verdictOf({ isLocal }, outcome, truth) {
  if (outcome.status === truth.status && isDeepStrictEqual(outcome.facts, truth.facts)) return 'right'
  if (outcome.isMarked) return 'marked'
  return !isLocal && [503, 'cut off'].includes(outcome.status) ? 'refused' : 'wrong'
}

/** Probes that fail with all members too: no picture or directory is at the place that they ask for. */
const failAlways = /^(folders\.thumbnail|ls (baf|item[/.]))/

const situations = [
  { silent: [0], isNoticed: false, isHarmless: true },
  { silent: [2, 3], isNoticed: true },
  { silent: [0, 1, 2], isNoticed: false },
  { silent: [1, 3, 4], isNoticed: true },
  { silent: [0, 1, 2, 3, 4], isNoticed: true },
]

for (const { silent, isNoticed, isHarmless } of situations)
  test(`no answer is false while members ${silent} are ${isNoticed ? 'known to be away' : 'frozen'}`, async () => {
    using machines = await simulatedCluster(6)
    const stored = await machines.call(fill(machines))
    await machines.run(30_000)
    await using clients = await protocolsOf(machines[5], stored.key)
    const probes = [...operationProbes(machines[5], stored), ...protocolProbes(clients, stored)]

    machines.freeze(...silent)
    if (isNoticed) await machines.run(60_000)
    const asking = probes.map(outcomeOf)
    // A watch goes on until the members are back, and must then have delivered everything.
    await machines.call(Promise.all(asking.filter((_, at) => !probes[at].mayWait)))
    await machines.thaw()
    const outcomes = await machines.call(Promise.all(asking))
    const truths = await machines.call(Promise.all(probes.map(outcomeOf)))

    const results = probes.map((probe, at) => ({ probe, outcome: outcomes[at], truth: truths[at] }))
    const lines = (some = []) => some.map(({ probe, ...both }) => `${probe.title}: ${JSON.stringify(both)}`).join('\n')
    const byVerdict = Object.groupBy(results, ({ probe, outcome, truth }) => verdictOf(probe, outcome, truth))
    const unanswered = results.filter(({ probe, truth }) => truth.status && !failAlways.test(probe.title))
    const faults = [...unanswered, ...(byVerdict.wrong ?? [])]
    assert.equal(faults.length, 0, lines(faults))
    if (isHarmless) assert.ok(!byVerdict.refused, lines(byVerdict.refused))
    if (silent.length >= 3) assert.ok(byVerdict.refused.length > 0)
  })
