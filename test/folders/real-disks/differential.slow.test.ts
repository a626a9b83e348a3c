// The same seeded work of real programs on two machines, with partitions and restarts, in a shared directory and in a mount. In both,
// every saved content must end up current or in a conflict copy, unless a machine that had it replaced it.
// Each seed has a subdirectory, and a batch of seeds shares its faults. POTLUCK_TEST_SEEDS sets their number.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { eventually, Side } from './folder.ts'
import { install, Machine, node } from './machine.ts'
import { enterSandbox, lacks, rootShell, run, scratch, userShell } from './sandbox.ts'

const skip = (await enterSandbox()) ?? lacks('nft', 'git', 'fusermount3') ?? (!existsSync('/dev/fuse') && 'no FUSE')
const [seeds, firstSeed] = [process.env.POTLUCK_TEST_SEEDS ?? 8, process.env.POTLUCK_TEST_SEED ?? 1].map(Number)
const seedsAtOnce = 50
const kinds = ['directory', 'mount']
const ways = ['inPlace', 'byRename', 'vim', 'office', 'passwordManager', 'passwordManager', 'deletion']

if (!skip) {
  await install()
  await run(['install', '-m644', `${import.meta.dirname}/saving.ts`, `${scratch}/saving.mts`])
  // A desktop lets every user open the device, and a container often does not. This is seen in the sandbox alone.
  await rootShell(`mknod -m 666 ${scratch}/fuse c 10 229; mount --bind ${scratch}/fuse /dev/fuse`)
}

const picker = (random) => (list) => list[Math.floor(random.unit() * list.length)]

function stepOf(seed, random) {
  const pick = picker(random)
  const program = pick(['save', 'save', 'save', 'save', 'rename', 'download', 'sqlite', seed % 4 ? 'sqlite' : 'git'])
  const [way, choice, isDirectory] = [pick(ways), pick([0, 0, 0, 1, 2, 3]), pick([false, true])]
  return { program, way, choice, isDirectory, journal: seed % 2 ? 'wal' : 'delete' }
}

/** In every batch, each machine is killed or stopped once, and edits of both meet three times. */
function roundsOf(random) {
  const pick = picker(random)
  const [first, signals] = [pick([0, 1]), ['SIGKILL', 'SIGTERM']]
  return [
    { isCut: true, heals: true },
    { restarts: [first, pick(signals)] },
    { isCut: true, restarts: [1 - first, pick(signals)] },
    { isCut: true, heals: true },
    {},
    { isCut: true, heals: true },
  ]
}

class Household {
  constructor(place) {
    this.machines = ['a', 'b'].map((name) => new Machine(`${place}/${name}`))
    this.sides = kinds.flatMap((kind) =>
      this.machines.map((machine, at) => Object.assign(new Side(machine, kind, `${place}/${kind}-${at}`), { at })),
    )
  }

  async start() {
    const [a, b] = this.machines
    await userShell(`mkdir -p ${this.sides.map(({ path }) => path).join(' ')}`)
    await a.start()
    await b.cli('join', JSON.parse(await a.cli('--json', 'invite')).line)
    await b.start()
    for (const side of this.sides) side.user = side.program('env', '-C', '/', node, `${scratch}/saving.mts`)
    await Promise.all(this.sides.map((side) => this.ask(side, 'ledger')))
    await a.api.folders.share(this.sides[0].path, { name: 'directory' })
    await a.api.folders.create('mount')
    await b.api.folders.open('directory', this.sides[1].path)
    for (const { machine, path } of this.sides.slice(2)) await machine.api.mounts.add('mount', path)
  }

  async ask({ user }, ...request) {
    const { result, error } = JSON.parse(await user.ask(JSON.stringify(request)))
    assert.ifError(error)
    return result
  }

  /** `steps` has a list for each machine. The peers look at the files while the programs pause. */
  async work(steps) {
    const stepsOf = ({ at, path }) => steps[at].map((step) => ({ ...step, top: `${path}/${step.seed}` }))
    await Promise.all(this.sides.map((side) => this.ask(side, 'start', stepsOf(side))))
    await Promise.all(this.machines.map(({ api }) => api.wait({ timeoutMs: 1_500 }).catch(() => {})))
    await Promise.all(this.sides.map((side) => this.ask(side, 'finish')))
  }

  async restart([at, signal]) {
    const machine = this.machines[at]
    await machine.stop(signal)
    await machine.start()
    await eventually(async () => assert.equal((await Array.fromAsync(machine.api.mounts.list()))[0].state, 'mounted'))
  }

  cut() {
    const ports = `{ ${this.machines.map(({ port }) => port)} }`
    const rules = ['dport', 'sport'].map((end) => `tcp ${end} ${ports} reject with tcp reset;`).join(' ')
    return rootShell(`nft 'table inet cut { chain output { type filter hook output priority 0; ${rules} }; }'`)
  }

  async heal() {
    await rootShell('nft flush ruleset')
    const { peerId } = await this.machines[0].api.status()
    await eventually(() => this.machines[1].api.connect(`/ip4/127.0.0.1/tcp/${this.machines[0].port}/p2p/${peerId}`))
  }

  settle() {
    const states = async () => {
      for (const { api } of this.machines) await api.wait({ timeoutMs: 20_000 })
      return await Promise.all(this.sides.map(async (side) => (await side.status()).cid))
    }
    return eventually(async () => {
      const before = await states()
      const all = await Promise.all(this.sides.map((side) => this.ask(side, 'hashes', side.path)))
      assert.deepEqual([all[0], all[2], await states()], [all[1], all[3], before])
    })
  }

  async [Symbol.asyncDispose]() {
    for (const { user } of this.sides) await user?.end('SIGKILL')
    await Promise.all(this.machines.map((machine) => machine.stop('SIGTERM')))
  }
}

for (let first = firstSeed; first < firstSeed + seeds; first += seedsAtOnce) {
  const batch = Array.from({ length: Math.min(seedsAtOnce, firstSeed + seeds - first) }, (_, at) => first + at)
  test(`no saved content disappears, seeds ${first} to ${batch.at(-1)}`, { skip }, async (t) => {
    await using household = new Household(`${scratch}/user/${first}`)
    await household.start()
    const randoms = batch.map((seed) => seededRandom(seed))
    const begin = (seed) => ({ program: 'begin', seed, token: `<${seed}>`, hasGit: seed % 4 === 0 })
    await household.work([batch.map(begin), []])
    await household.settle()
    for (const [round, { isCut, heals, restarts }] of roundsOf(seededRandom(first)).entries()) {
      if (isCut && !household.isCut) await household.cut()
      household.isCut = isCut && !heals
      const steps = [[], []]
      // While they are connected only one machine works on a seed. Otherwise the test could not tell what a save has replaced.
      for (const [index, seed] of batch.entries())
        for (const at of isCut ? [0, 1] : [picker(randoms[index])([0, 1])])
          steps[at].push({ ...stepOf(seed, randoms[index]), seed, token: `<${seed}.${round}.${'ab'[at]}>` })
      await household.work(steps)
      if (restarts) await household.restart(restarts)
      if (heals) await household.heal()
      if (!household.isCut) await household.settle()
    }
    const lost = {}
    for (const kind of kinds) {
      const sides = household.sides.filter(({ name }) => name === kind)
      const ledgers = await Promise.all(sides.map((side) => household.ask(side, 'ledger')))
      const expected = new Set(ledgers.flatMap(({ saved }) => saved)).difference(
        new Set(ledgers.flatMap(({ replaced }) => replaced)),
      )
      lost[kind] = []
      for (const side of sides)
        lost[kind].push(...expected.difference(new Set(await household.ask(side, 'tokens', side.path))))
      t.diagnostic(`${kind}: ${expected.size} contents, ${(await sides[0].status()).conflicts?.length} conflicts`)
    }
    assert.deepEqual(lost, { directory: [], mount: [] })
  })
}
