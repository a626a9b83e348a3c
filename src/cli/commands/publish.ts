// `potluck publish`, `unpublish` and `provide`: manage the content that is served to the open IPFS network.
import * as commands from '../../advice/commands.ts'
import { namedPathsMax } from '../../api/contents.ts'
import type { Published, PublishOutcome } from '../../api/publishing.ts'
import { useFallback } from '../../base/failures.ts'
import { parseCid } from '../../core/cid.ts'
import { counted } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { askLine } from '../ask.ts'
import { define, type OnPeer, onPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { cwdFor, hiddenLines, leftOutLines, sizeLine } from './contents-text.ts'

export const registerPublish: Register = (parent) => {
  define(parent, {
    name: 'publish',
    args: '[ref...]',
    summary: 'pin REFs or paths as they are now, and serve them to everybody; those who fetch them can keep them',
    flags: [
      ['--list', 'list the published content, and how many members serve it'],
      ['--hidden', 'include names that begin with a dot; .well-known is always included'],
      ['--linked', 'include private content that an imported CAR only links to'],
      ['--yes', 'do not ask in a terminal'],
    ],
    examples: [
      'potluck config public.listen /ip4/0.0.0.0/tcp/4001     on each member that should serve',
      'potluck config public.bootstrap public',
      'potluck publish photos/summer',
      'potluck publish bafy… bafk… --yes',
      'potluck publish --list',
    ],
    async action(context, refs, flags) {
      const [ref] = refs
      const hasRef = ref !== undefined
      const wantsList = flags.list === true
      if (hasRef === wantsList) throw new NodeError('REQUEST_INVALID', 'give either a REF to publish, or --list')

      await using peer = await context.runningPeer()
      const on = { peer, output: context.output, signal: context.signal }
      const mustAsk = flags.yes !== true && process.stdin.isTTY && process.stderr.isTTY
      const terms = { mustAsk, hidden: flags.hidden === true || undefined, linked: flags.linked === true || undefined }
      if (ref === undefined) await list(on)
      else if (refs.length === 1) await publish(on, ref, terms)
      else await publishAll(on, refs, terms)
    },
  })

  define(parent, {
    name: 'unpublish',
    args: '<cid>',
    summary:
      'stop serving a published CID, listed name or path; it stays pinned, and those who have fetched it keep it',
    examples: ['potluck unpublish bafy…', 'potluck unpublish photos/summer'],
    action: onPeer(async ({ peer, output, signal }, [given = '']) => {
      const ended = await peer.unpublish(await publishedCidOf({ peer, output, signal }, given), { signal })

      await output.result(ended, `${ended.cid}  is no longer published`)
      output.say(`those who have fetched it keep their copies; it stays pinned until '${commands.pinRm(ended.cid)}'`)
      if (ended.note) output.say(`warning: ${ended.note}`)
    }),
  })

  define(parent, {
    name: 'provide',
    args: '<ref>',
    summary:
      'announce content now, and wait until the open DHT or a hub has the record; in a cluster, publish it first',
    examples: ['potluck provide bafy…', 'potluck provide bafy…/index.html'],
    async action(context, [ref = '']) {
      const { output, signal } = context
      await using peer = await context.runningPeer()
      const provided = await peer.provide(ref, { signal })

      await output.result(provided, `${provided.cid}  is announced`, provided.cid)
      if (provided.note) output.say(`note: ${provided.note}`)
    },
  })
}

/** The CID that was published under a listed name or from a path. Other text is returned, for the peer to judge. */
async function publishedCidOf({ peer, signal }: OnPeer, given: string): Promise<string> {
  if (parseCid(given.trim())) return given

  const all = await Array.fromAsync(peer.publishList({ signal }))
  let matches = all.filter(({ ref }) => ref === given)
  let presentCid: string | undefined
  for (const hidden of [undefined, true]) {
    if (matches.length > 0 || all.length === 0) break

    const now = await peer
      .publish(given, { ...cwdFor(given), hidden, linked: true, dryRun: true, signal })
      .catch(useFallback)
    presentCid ??= now?.cid
    matches = all.filter(({ cid, ref }) => cid === now?.cid || ref === now?.ref)
  }

  // What has no publication of its own may be a part of another one.
  if (matches.length <= 1) return matches[0]?.cid ?? presentCid ?? given
  const versions = matches.map(({ cid, since }) => `${cid} (${since.slice(0, 10)})`).join(', ')
  throw new NodeError('REQUEST_INVALID', `'${given}' is published in several versions; give one of ${versions}`)
}

interface Terms {
  mustAsk: boolean
  hidden: boolean | undefined
  linked: boolean | undefined
}

async function publish(on: OnPeer, ref: string, { mustAsk, ...included }: Terms): Promise<void> {
  const { peer, output, signal } = on
  const options = { ...cwdFor(ref), ...included, signal, onProgress: output.progress }

  const listed = mustAsk ? await peer.publish(ref, { ...options, dryRun: true }) : undefined
  if (listed) await confirm(on, [{ ref, published: listed }])

  const published = await peer.publish(ref, { ...options, ...(listed && { ifCid: listed.cid }) })
  const { cid, note } = published

  await output.result(published, line(published), cid)
  if (!listed) sayContents(output, published)
  for (const address of placesOf(published)) output.say(`served at ${address}`)
  output.say(
    `it cannot be taken back from those who have fetched it; '${commands.unpublish(cid)}' only stops serving it`,
  )
  if (note) output.say(`warning: ${note}`)
}

/** Publishes as many as it can, and then throws ADD_INCOMPLETE if any is left. */
async function publishAll(on: OnPeer, refs: string[], { mustAsk, ...included }: Terms): Promise<void> {
  const { peer, output, signal } = on
  const cwd = refs.map(cwdFor).find((each) => each.cwd !== undefined)
  const options = { ...cwd, ...included, signal, onProgress: output.progress }

  const listed = mustAsk ? await succeeded(output, peer.publishAll(refs, { ...options, dryRun: true })) : undefined
  if (listed?.length) await confirm(on, listed)

  const ifCids = listed?.map(({ published }) => published.cid)
  const wanted = listed?.map(({ ref }) => ref) ?? refs
  const all = await succeeded(output, peer.publishAll(wanted, { ...options, ...(ifCids && { ifCids }) }))

  for (const { ref, published } of all) {
    await output.result(published, line(published), published.cid)
    if (listed || !published.contents) continue
    for (const text of hiddenLines(published.contents, namedPathsMax)) output.warn(`${oneLine(ref)}: ${text}`)
    for (const text of leftOutLines(published.contents.leftOut)) output.say(`${oneLine(ref)}: ${text}`)
  }
  for (const place of new Set(all.flatMap(({ published }) => placesOf(published)))) output.say(`served at ${place}`)
  for (const [note, affected] of Map.groupBy(all, ({ published }) => published.note))
    if (note) output.say(`warning: for ${counted(affected.length, 'publication')}: ${note}`)

  if (all.length < refs.length)
    throw new NodeError('ADD_INCOMPLETE', `${refs.length - all.length} of ${refs.length} could not be published`)
}

interface Succeeded {
  ref: string
  published: Published
}

/** Prints the failures, and returns the rest. */
async function succeeded(output: Output, outcomes: AsyncIterable<PublishOutcome>): Promise<Succeeded[]> {
  const all: Succeeded[] = []
  for await (const { ref, published, error } of outcomes) {
    if (published) all.push({ ref, published })
    if (error) output.fail(`${oneLine(ref)}: ${error.message}`, error.code)
  }
  return all
}

function placesOf({ addresses, gateways = [] }: Published): string[] {
  return [...addresses, ...gateways.map(gatewayPlace)]
}

/** A gateway that listens on all addresses does not know under which of them visitors reach it. */
function gatewayPlace(url: string): string {
  const port = /^https?:\/\/(?:0\.0\.0\.0|\[::\]):(\d+)/.exec(url)?.[1]
  return port === undefined ? url : `port ${port} of a member with a public gateway`
}

/** Throws CONFIRMATION_NEEDED. */
async function confirm({ output, signal }: OnPeer, listed: readonly Succeeded[]): Promise<void> {
  for (const { ref, published } of listed) {
    output.warn(`'${oneLine(ref)}' would be served to everybody`)
    sayContents(output, published)
  }

  const what = listed.length === 1 ? 'it' : `these ${listed.length}`
  const answer = await askLine(`This cannot be undone. Publish ${what}? [y/N] `, signal)
  if (!/^y(es)?$/i.test(answer.trim()))
    throw new NodeError('CONFIRMATION_NEEDED', 'not confirmed; nothing was published')
}

function sayContents(output: Output, { contents }: Published): void {
  if (!contents) return

  output.say(`it has ${sizeLine(contents)}`)
  for (const text of hiddenLines(contents, namedPathsMax)) output.warn(text)
  for (const text of leftOutLines(contents.leftOut)) output.say(text)
}

async function list({ peer, output, signal }: OnPeer): Promise<void> {
  for await (const published of peer.publishList({ signal })) {
    await output.result(published, line(published))
    if (published.note) output.say(`warning: ${published.note}`)
  }
}

function line({ cid, ref, since, servers }: Published): string {
  const source = ref === cid ? '' : `  ${ref}`
  return `${cid}  ${since.slice(0, 10)}  served by ${counted(servers.length, 'member')}${source}`
}
