// `potluck pin`: manages which content the cluster keeps, and in how many copies. A pin is added only once all its
// blocks are on this machine, so content that is listed as held was complete when it was pinned.

import * as commands from '../../advice/commands.ts'
import type { PinInfo } from '../../api/pins.ts'
import { systemClock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { counted, formatSize } from '../../core/units.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { agrees, hasTerminal } from '../agree.ts'
import { define, onPeer, onReadingPeer, type Register } from '../define.ts'
import { type Output, oneLine } from '../output.ts'
import { partialFlag, partialOf } from '../partial.ts'
import { pinFlags, pinOptionsOf, publicFlag } from '../pin-flags.ts'
import { copiesText, keepOptions, pinLine, pinValue, removedLine, verbosePinLine } from '../pin-text.ts'

export const registerPins: Register = (parent) => {
  const pin = parent.command('pin').description('manage pins, which keep content replicated in the cluster')

  define(pin, {
    name: 'add',
    args: '<ref...>',
    summary: 'fetch content, announce it and replicate it in the cluster',
    flags: [
      ...pinFlags,
      publicFlag,
      ['--background', "return at once, and keep trying, also after a restart; see 'pin ls'"],
      ['--follow', "with an IPNS name: replace the pin by each new version; see 'follow ls'"],
    ],
    examples: [
      'potluck pin add bafy…',
      'potluck pin add bafy… --copies 3 --wait 2     return when two members hold it',
      'potluck pin add team/handbook --expires 30d',
      'potluck pin add bafy… --background            wait for a peer that has it',
      'potluck pin add /ipns/k51… --follow           keep the newest version',
    ],
    async action(context, refs, flags) {
      const { output, signal } = context
      const pinOptions = {
        ...pinOptionsOf(flags, output, refs.length),
        public: flags.public as true | undefined,
        background: flags.background as true | undefined,
        follow: flags.follow as true | undefined,
      }

      await using peer = await context.runningPeer()
      for (const ref of refs) {
        const pinned = await peer.pinAdd(ref, { ...pinOptions, signal, onProgress: output.progress })
        const finished = pinOptions.wait === undefined ? 'pinned' : copiesText(pinned)
        await output.result(pinned, `${oneLine(pinned.cid)}  ${pinOptions.background ? 'queued' : finished}`)
        if (pinned.note) output.say(pinned.note)
        if (pinOptions.follow) output.say(`the peer pins each new version; '${commands.followRm(ref)}' ends that`)
      }

      if (pinOptions.background)
        output.say(`'${commands.pinLs()}' shows the progress, and '${commands.pinRm()}' cancels`)
    },
  })

  registerRemoval(pin)
  registerSet(pin)
  registerRestoreAndList(pin)
  registerOrphans(pin)
}

const registerRemoval: Register = (pin) => {
  define(pin, {
    name: 'rm',
    args: '<ref...>',
    summary: "unpin content on all members, or cancel an unfinished pin; 'pin restore' can undo an unpin for 7 days",
    flags: [
      ['--now', 'skip the trash, so that gc can free the space; cannot be undone'],
      ['--force', 'unpin even if a name points to the content'],
    ],
    examples: ['potluck pin rm bafy…', 'potluck pin rm bafy… --now && potluck gc'],
    action: onPeer(async ({ peer, output, signal }, refs, { now = false, force = false }) => {
      const skipsTrash = now === true
      const options = { now: skipsTrash, ...(force === true && { force: true }), signal }

      const released: PinInfo[] = []
      for (const ref of refs) {
        const unpinned = await peer.pinRemove(ref, options)
        const isFinal = skipsTrash || unpinned.final
        const until = isFinal ? '' : `; for 7 days '${commands.pinRestore(unpinned.cid)}' brings it back`
        const ended = unpinned.stays ? 'no longer followed, but still pinned' : `no longer pinned${until}`
        const outcome = unpinned.ref === undefined ? ended : 'canceled'
        await output.result(unpinned, `${oneLine(ref)}  ${outcome}`, unpinned.cid)
        if (unpinned.note) output.say(unpinned.note)
        // Content that is also pinned under its other CID version is not released.
        if (!unpinned.alsoAs && !unpinned.stays && unpinned.ref === undefined) released.push(unpinned)
      }

      const isFreedSoon = skipsTrash || released.every(({ final }) => final)
      const isPostponed = released.some(({ postponed }) => postponed)
      if (released.length > 0) sayWhenSpaceIsFreed(output, { isFreedSoon, isPostponed })
    }),
  })
}

function sayWhenSpaceIsFreed(
  output: Output,
  { isFreedSoon, isPostponed }: { isFreedSoon: boolean; isPostponed: boolean },
): void {
  if (isPostponed)
    output.say(`no space is freed while a member runs a release before 0.8.0; '${commands.status()}' names it`)
  else if (isFreedSoon)
    output.say(`each machine frees the space at its next garbage collection, which '${commands.gc()}' starts at once`)
  else output.say(`the space is freed after 7 days; '${commands.pinRmNow()}' skips the trash`)
  output.say('data that another pin, a folder, a version, a link or a lock also needs stays stored')
}

const registerSet: Register = (pin) =>
  define(pin, {
    name: 'set',
    args: '[ref...]',
    summary: 'change the label or the number of copies of pins; lowering it asks first, and needs an admin',
    flags: [
      ['--copies <n>', 'the new number of replicas'],
      ['--label <text>', 'the new label of one pin'],
      ['--all', 'change every pin of the cluster'],
      ['--yes', 'lower the number without asking'],
    ],
    examples: [
      'potluck pin set --copies 4 bafy…',
      'potluck pin set --copies 2 --all --yes',
      'potluck pin set --label thesis bafy…',
    ],
    action: onPeer(async ({ peer, output, signal }, refs, flags) => {
      const { copies } = keepOptions({ copies: flags.copies })
      const label = flags.label as string | undefined
      const options = { copies, label, all: flags.all === true, signal }

      const result = await peer.pinSet(refs, { ...options, lower: flags.yes === true }).catch(async (error) => {
        if (codeOf(error) !== 'CONFIRMATION_NEEDED' || !hasTerminal()) throw error
        if (!(await agrees(`Lower the number of copies to ${copies}, and release the others?`, signal)))
          throw new NodeError('CONFIRMATION_NEEDED', 'not confirmed; no pin was changed')

        return await peer.pinSet(refs, { ...options, lower: true })
      })

      for (const changed of result.pins) {
        const change = changed.before === changed.copies ? 'unchanged' : `was ${changed.before}`
        const labeled = label === undefined ? '' : `, labeled ${oneLine(label)}`
        const wanted = `${counted(changed.copies, 'copy', 'copies')} wanted (${change})`
        await output.result(changed, `${changed.cid}  ${wanted}${labeled}`)
      }
      if (result.pins.length === 0) output.say('there are no pins')
      for (const note of result.notes) output.say(note)
    }),
  })

const registerOrphans: Register = (pin) => {
  define(pin, {
    name: 'orphans',
    summary: 'list copies that had no record when their machine returned after more than 28 days',
    flags: [
      ['--restore <id>', 'replicate this orphaned copy again'],
      ['--release <id>', 'delete this orphaned copy on all machines that answer; cannot be undone'],
    ],
    examples: ['potluck pin orphans', 'potluck pin orphans --restore ID', 'potluck pin orphans --release ID'],
    action: onPeer(async ({ peer, output, signal }, _, flags) => {
      const { restore, release } = flags as { restore?: string; release?: string }
      const result = await peer.pinOrphans({ restore, release, signal })

      const chosen = restore ?? release
      if (chosen) output.say(`${oneLine(chosen)} is ${restore ? 'restored' : 'released'}`)

      const lines = result.orphans.map(
        ({ id, cid = '', label = cid, peerId, size }) =>
          `${oneLine(id)}  ${formatSize(size)} on ${peerId}  ${oneLine(label)}`,
      )
      await output.result(result, lines.join('\n') || 'no reachable machine has an orphaned copy')
    }),
  })
}

const registerRestoreAndList: Register = (pin) => {
  define(pin, {
    name: 'restore',
    args: '<ref...>',
    summary: 'restore a pin that was removed or expired within the last 7 days',
    examples: [
      'potluck pin ls --removed',
      'potluck pin restore bafy…',
      "potluck pin restore photos     after 'folder rm photos'",
    ],
    action: onPeer(async ({ peer, output, signal }, refs) => {
      for (const ref of refs) {
        const restored = await peer.pinRestore(ref, { signal })
        await output.result(restored, `${restored.cid}  pinned again`)
        if (restored.note) output.say(restored.note)
      }
    }),
  })

  define(pin, {
    name: 'ls',
    summary:
      'list pins with size, date, expiry and replicas or progress (in a pipe: CID and label); without a running peer, local pins only',
    flags: [['--removed', 'list removed and expired pins that can be restored'], partialFlag],
    examples: ['potluck pin ls', 'potluck --verbose pin ls     with CIDs', 'potluck pin ls --removed'],
    action: onReadingPeer('pin ls', async ({ peer, output, signal }, _, { removed = false, ...flags }) => {
      const line = removed === true ? removedLine : pinLine
      const shown = (pin: PinInfo) => (output.isVerbose ? verbosePinLine(pin) : line(pin, systemClock.nowMs()))

      for await (const pinned of peer.pinList({ removed: removed === true, ...partialOf(flags), signal })) {
        const piped = output.isVerbose ? undefined : pinValue(pinned)
        // A bare CID would read as a pin that is kept.
        const isUnkept = pinned.state === 'fetching' || pinned.state === 'failed'
        if (isUnkept && piped !== undefined && output.printsValues) output.say(`not pinned: ${shown(pinned)}`)
        else await output.result(pinned, shown(pinned), piped)

        const isBroken = pinned.state === 'incomplete' || pinned.lost !== undefined
        if (isBroken && piped !== undefined && output.printsValues) output.say(`incomplete: ${verbosePinLine(pinned)}`)
      }
    }),
  })
}
