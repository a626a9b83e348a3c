// Records a history of strict operations on real peers under splits, kills, joins, forgets and changes of presence, and prints it as
// JSON. It changes the firewall, so it must run in a network namespace of its own:
// `unshare --net node record.ts SEED FAULT,FAULT,... [LAUNCH]`. With `s3` before the faults, the names are objects of a bucket.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import { sleep, systemClock } from '../../../src/base/clock.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { signedHeaders } from '../../../src/lab/bench/s3-client.ts'
import { Program } from '../../twins/program.ts'
import { until } from '../../twins/until.ts'

const [seed, plan, launch] = process.argv.slice(2)
const random = seededRandom(Number(seed))
const pick = (items) => items[Math.floor(random.unit() * items.length)]
const now = () => Math.round(performance.now() * 1_000)
const isS3 = plan.startsWith('s3,')
const history = []
/** Answers of S3 that no fault excuses. */
const unexpected = []
let accessKey = {}
const members = []
let port = 4_200
let values = 0
let isDone = false
/** Clients slow down while a fault only waits for time to pass, as until a member counts as away. */
let pauseMostMs = 100
let lastFailure = ''

assert.deepEqual(Object.keys(networkInterfaces()), [], 'this is not a new network namespace')
execFileSync('ip', ['link', 'set', 'lo', 'up'])
await using program = await Program.open(launch)

/** The firewall tells peers apart by their group, which is the number of their port. */
async function start(member) {
  process.setgid(member.port)
  const s3 = isS3 ? ['--s3', `127.0.0.1:${member.port + 1_000}`] : []
  member.peer = await program.start(`p${member.port}`, '--listen', `/ip4/127.0.0.1/tcp/${member.port}`, ...s3)
  member.token = JSON.parse(readFileSync(join(member.peer.home, 'api.json'), 'utf8')).token
}

async function ask({ peer, token }, route, body) {
  const response = await fetch(`${peer.api}/api/v1/${route}`, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(route.startsWith('name/') ? 3_000 : 60_000),
  })
  const answer = JSON.parse((await response.text()).trimEnd().split('\n').at(-1))
  if ('result' in answer) return answer.result
  throw Object.assign(new Error(), answer.error ?? answer)
}

async function askS3({ port }, method, path, body, given = {}) {
  const address = `http://127.0.0.1:${port + 1_000}`
  const headers = signedHeaders({ ...accessKey, address }, method, path, given)
  const response = await fetch(address + path, { method, headers, body, signal: AbortSignal.timeout(5_000) })
  const [{ status }, text] = [response, await response.text()]
  if (status === 200) return { value: text, version: response.headers.get('etag') }
  if (status === 404 && text.includes('NoSuchKey') && method === 'GET') return undefined
  if (status !== 412 && status !== 503) unexpected.push(`${method} ${status} ${text}`)
  throw Object.assign(new Error(text), { code: status === 412 ? 'VERSION_MISMATCH' : status })
}

const get = (name) =>
  isS3 ? askS3(pick(members), 'GET', `/bucket/${name}`) : ask(pick(members), 'name/get', { name, strict: true })

function set({ name, value }, ifVersion) {
  if (!isS3) return ask(pick(members), 'name/set', { name, value, ...(ifVersion ? { ifVersion } : { strict: true }) })
  const condition = ifVersion === 'none' ? { 'if-none-match': '*' } : ifVersion && { 'if-match': ifVersion }
  return askS3(pick(members), 'PUT', `/bucket/${name}`, value, condition)
}

async function operate(operation, call) {
  const start = now()
  try {
    const result = await call()
    history.push({ value: result?.value ?? '', ...operation, outcome: 'ok', start, end: now() })
    return result ?? {}
  } catch (error) {
    lastFailure = `${error.code} ${error.message}`
    if (operation.kind !== 'read' && error.cause?.code !== 'ECONNREFUSED')
      history.push({
        ...operation,
        outcome: error.code === 'VERSION_MISMATCH' ? 'mismatch' : 'unknown',
        start,
        end: now(),
      })
  }
}

async function client() {
  for (let rounds = 0; !isDone && rounds < 20_000; rounds++) {
    // Names are retired as time passes: every write of unknown outcome doubles the checker's search.
    const name = `lock-${Math.floor(now() / 10e6) + pick([0, 1, 2])}`
    const read = await operate({ name, kind: 'read' }, async () => {
      const found = await get(name)
      if (found?.stale) throw new Error('a stale answer promises nothing')
      return found
    })
    const write = { name, value: `v${++values}` }
    const ifVersion = read?.value ? read.version : 'none'
    if (read && random.unit() < 0.7)
      await operate({ ...write, kind: 'cas', expected: read.value ?? '' }, () => set(write, ifVersion))
    else if (read) await operate({ ...write, kind: 'write' }, () => set(write))
    await sleep(systemClock, pauseMostMs * random.unit())
  }
}

/** Waits for so many more successful writes. Without `isNeeded` it may give up, as during a fault. */
async function progress(writes, { isNeeded }) {
  const count = () => history.filter(({ kind, outcome }) => kind !== 'read' && outcome === 'ok').length
  const wanted = count() + writes
  for (let polls = 0; count() < wanted && polls < (isNeeded ? 900 : 80); polls++) await sleep(systemClock, 100)
  assert.ok(!isNeeded || count() >= wanted, `strict writes did not resume: ${lastFailure}`)
}

async function split(side, meanwhile) {
  const [inside, outside] = [side, members.filter((each) => !side.includes(each))].map((some) =>
    some.map((each) => each.port),
  )
  const rule = (from, to) => `meta skgid { ${from} } tcp dport { ${to} } reject with tcp reset;`
  execFileSync('nft', [
    `table ip split { chain out { type filter hook output priority 0; ${rule(inside, outside)} ${rule(outside, inside)} }; }`,
  ])
  await meanwhile?.()
  await progress(40, { isNeeded: false })
  execFileSync('nft', ['delete table ip split'])
}

const faults = {
  async join() {
    const member = { port: ++port }
    if (members.length > 0)
      await program.run(program.path(`p${port}`), ['join', (await ask(members[0], 'invite', {})).line])
    await start(member)
    members.push(member)
  },
  split: () => split([...new Set([pick(members), pick(members)])]),
  async kill() {
    const member = pick(members)
    await member.peer.end('SIGKILL')
    await progress(10, { isNeeded: false })
    await start(member)
  },
  /** All but one member give up their votes, and that one goes on while they are killed. */
  async alone() {
    const stays = pick(members)
    const rest = members.filter((each) => each !== stays)
    await declare(stays, 'always')
    for (const member of rest) await declare(member, 'sometimes')
    // `wait` would also wait for the records that the clients keep changing.
    await until(
      'it is the only voter',
      async () => `${(await ask(stays, 'status', {})).voting.voters}` === stays.peer.peerId,
      { everyMs: 200 },
    )
    await Promise.all(rest.map(({ peer }) => peer.end('SIGKILL')))
    await progress(10, { isNeeded: true })
    await Promise.all(rest.map(start))
  },
  /** On both sides of a split, each member declares the opposite. */
  flip: () =>
    split([pick(members)], () =>
      Promise.all(members.map((member) => declare(member, member.presence === 'sometimes' ? 'always' : 'sometimes'))),
    ),
  /** A member is killed while its vote moves. */
  async lid() {
    const member = pick(members)
    const declaring = declare(member, member.presence === 'sometimes' ? 'always' : 'sometimes').catch(() => {})
    await sleep(systemClock, 150 * random.unit())
    await member.peer.end('SIGKILL')
    await declaring
    await progress(10, { isNeeded: false })
    await start(member)
  },
  /** One member is cut off, and both sides forget each other while clients use both. */
  async forget() {
    const lost = pick(members)
    const rest = members.filter((each) => each !== lost)
    await split([lost], async () => {
      pauseMostMs = 1_000
      for (const [at, other] of [[rest[0], lost], ...rest.map((each) => [lost, each])]) await forget(at, other)
      pauseMostMs = 100
      await progress(40, { isNeeded: false })
      members.splice(members.indexOf(lost), 1)
      await lost.peer.end('SIGKILL')
    })
  },
}

function declare(member, presence) {
  member.presence = presence
  return ask(member, 'config', { key: 'presence', value: presence })
}

/** A member can be forgotten once it counts as away. */
async function forget(at, { peer }) {
  for (let tries = 1; ; tries++) {
    const failure = await ask(at, 'forget', { peer: peer.peerId }).then(
      () => undefined,
      (error) => error,
    )
    if (!failure) return
    if (tries === 240) throw failure
    await sleep(systemClock, 250)
  }
}

for (let count = 0; count < 3; count++) await faults.join()
if (isS3) {
  for (const member of members) await ask(member, 'wait', {})
  accessKey = await ask(members[0], 'key/create', { name: 'test' })
  await askS3(members[0], 'PUT', '/bucket')
}
const clients = Promise.all(Array.from({ length: 6 }, client))
try {
  await progress(40, { isNeeded: true })
  for (const fault of plan.split(',').slice(Number(isS3))) {
    await faults[fault]()
    await progress(20, { isNeeded: true })
  }
} finally {
  isDone = true
  await clients
}
assert.deepEqual(unexpected, [])
console.log(JSON.stringify(history))
