// The simulation of crowds: draws fetchers with unequal links, some of which are slow, leave, freeze or lie, and checks
// that the others get everything, soon, and mostly from each other.
import { lineLog } from '../../../base/log.ts'
import { type Random, seededRandom } from '../../../base/random.ts'
import { seconds } from '../history.ts'
import { Judged } from '../judged.ts'
import { pick } from '../random.ts'
import type { RunOptions } from '../run.ts'
import type { Outcome } from '../seeds.ts'
import { type CrowdPlan, type FetcherPlan, type Played, playCrowd } from './crowd.ts'

/** The size of the content for each of `steps`. */
const stepBytes = 128 * 1024
/** What a crowd without faults may cost the seeder, in copies, and what each slow or faulty fetcher may add. */
const copiesMax = { healthy: 2, perFault: 1 }
/** The delay that each slow or faulty fetcher may cause, besides the time for the seeder's additional data. */
const delayPerFaultMs = 10_000

export interface CrowdOutcome extends Outcome {
  story: string[]
}

export async function runCrowd({ seed, peers, steps, isVerbose }: RunOptions): Promise<CrowdOutcome> {
  const plan = drawCrowd(seededRandom(seed), peers, steps)
  const log: string[] = []
  const played = await playCrowd(plan, (name, time) =>
    lineLog('debug', (line) => {
      if (isVerbose) log.push(`${seconds(time.nowMs)} ${name} ${line}`)
    }),
  )

  const { findings, counts } = judge(plan, played)
  const story = [
    `${JSON.stringify({ ...plan, fetchers: undefined })}: ${played.copies.toFixed(2)} copies`,
    ...plan.fetchers.map((fetcher, at) => `p${at} ${JSON.stringify({ ...fetcher, ...played.fetched[at] })}`),
    ...findings.map(({ sentence }) => sentence),
  ]
  const history = { operations: played.fetched, events: plan.fetchers.filter((fetcher) => isFaulty(fetcher, plan)) }
  const { fired: events, nowMs: simulatedMs } = played.time
  return { seed, findings, judged: counts, history, events, simulatedMs, log, story }
}

function drawCrowd(random: Random, peers: number, steps: number): CrowdPlan {
  const blockBytes = pick(random, [stepBytes / 8, stepBytes / 2, stepBytes])
  // The time in which the seeder can send one copy of the content.
  const copyMs = between(random, 8_000, 30_000)
  const seederBytesPerSecond = Math.round((steps * stepBytes * 1_000) / copyMs)
  const faultShare = pick(random, [0, 0.15, 0.3])

  const delayMs = between(random, 1, 40)
  const seeder = { bytesPerSecond: seederBytesPerSecond, delayMs, isLimit: random.unit() < 0.5 }
  const setting = { blockBytes, copyMs, seederBytesPerSecond, faultShare }
  const fetchers = Array.from({ length: peers }, () => drawFetcher(random, setting))
  return { blocks: (steps * stepBytes) / blockBytes, blockBytes, seeder, fetchers }
}

interface CrowdSetting {
  blockBytes: number
  copyMs: number
  seederBytesPerSecond: number
  /** The probability that a fetcher is slow or has a fault. */
  faultShare: number
}

/** A `weak` fetcher has a slower link than the seeder. All others have a faster one. */
function drawFetcher(random: Random, setting: CrowdSetting): FetcherPlan {
  const { blockBytes, copyMs, seederBytesPerSecond, faultShare } = setting
  const hasFlaw = random.unit() < faultShare
  const kind = hasFlaw ? pick(random, ['weak', 'lies', 'leaves', 'freezes'] as const) : undefined

  const bytesPerSecond =
    kind === 'weak'
      ? between(random, seederBytesPerSecond / 25, seederBytesPerSecond / 2)
      : between(random, seederBytesPerSecond * 2, seederBytesPerSecond * 50)

  return {
    bytesPerSecond,
    delayMs: between(random, 1, 40),
    isLimit: random.unit() < 0.5,
    startMs: between(random, 1, 3_000),
    ahead: pick(random, [undefined, (8 * stepBytes) / blockBytes]),
    fault: kind && kind !== 'weak' ? { kind, atMs: between(random, 100, copyMs) } : undefined,
  }
}

/** Draws an integer uniformly on a logarithmic scale. */
function between(random: Random, least: number, most: number): number {
  return Math.round(least * (most / least) ** random.unit())
}

function isFaulty({ fault, bytesPerSecond }: FetcherPlan, { seeder }: CrowdPlan): boolean {
  return fault !== undefined || bytesPerSecond < seeder.bytesPerSecond
}

function judge(plan: CrowdPlan, { fetched, copies, bystanderBytes }: Played): Judged {
  const judged = new Judged()
  const faultCount = plan.fetchers.filter((fetcher) => isFaulty(fetcher, plan)).length
  const isSeederSpared = copies <= copiesMax.healthy + faultCount * copiesMax.perFault
  judged.check(
    'the seeder is spared',
    isSeederSpared,
    `the seeder sent ${copies.toFixed(2)} copies, with ${faultCount} faults`,
  )
  judged.check('bystanders learn nothing', bystanderBytes === 0, `a bystander was sent ${bystanderBytes} bytes`)

  const sendingMs = (copies * plan.blocks * plan.blockBytes * 1_000) / plan.seeder.bytesPerSecond
  const dueMs = sendingMs + (faultCount + 1) * delayPerFaultMs
  for (const [at, { outcome, error, endMs, sentBytes }] of fetched.entries()) {
    const fetcherPlan = plan.fetchers[at]!
    judged.check('every fetch is complete', outcome !== 'failed', `p${at} failed: ${error}`)

    const lateSentence = `p${at} took ${seconds(endMs)} s; the seeder was busy for ${seconds(sendingMs)} s`
    if (!isFaulty(fetcherPlan, plan)) judged.check('delays are brief', endMs <= dueMs, lateSentence)

    // The limit does not count packet headers.
    const allowedBytes = 1.2 * fetcherPlan.bytesPerSecond * (endMs / 1_000 + 1)
    if (fetcherPlan.isLimit)
      judged.check('upload limits hold', sentBytes <= allowedBytes, `p${at} sent ${sentBytes} bytes`)
  }
  return judged
}
