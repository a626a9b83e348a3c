// `potluck members`, `role`, `leave` and `forget`: list the members of the cluster, change their roles and remove them.
// All need a running peer.

import * as commands from '../../advice/commands.ts'
import type { Forgotten, Left, MemberInfo, RoleChanged } from '../../api/cluster.ts'
import { systemClock } from '../../base/clock.ts'
import { formatSize, formatTime, givenSize } from '../../core/units.ts'
import { spanText } from '../../peer/health/problems/problem.ts'
import { parseRole } from '../../peer/home/parse-role.ts'
import { confirmForget } from '../confirm-forget.ts'
import { define, onPeer, type Register } from '../define.ts'
import { oneLine } from '../output.ts'
import { endingKeysText, unpinnedWarning, uploadText } from '../pin-text.ts'
import { sayUnconfirmed } from '../unconfirmed.ts'
import { sayRotated } from './rotation-text.ts'

const accessKeysEnded = `access keys created on that machine no longer work; '${commands.keyLs()}' on a member marks them, '${commands.keyKeep('NAME')}' takes one over, and '${commands.keyCreate('NAME')}' makes a new one`

export const registerMembers: Register = (parent) => {
  define(parent, {
    name: 'members',
    summary:
      'list members with their role, presence and space, and when each was last seen; --verbose adds their share of the ring',
    examples: ['potluck members', 'potluck --json members'],
    action: onPeer(async ({ peer, output, signal }) => {
      const members = await Array.fromAsync(peer.members({ signal }))

      // This machine first, then the others by name.
      const sortKey = ({ self, name, peerId }: MemberInfo) => `${self ? 0 : 1}${name ?? peerId}`
      for (const member of members.sort((a, b) => sortKey(a).localeCompare(sortKey(b))))
        await output.result(member, output.isVerbose ? verboseLine(member) : line(member))
    }),
  })

  registerRole(parent)
  registerLeave(parent)

  define(parent, {
    name: 'forget',
    args: '<peer>',
    summary: 'remove a permanently lost member, which needs a new invite to return; or stop dialing a hub',
    flags: [['--accept-loss', 'proceed even if that machine is the only reader of a private folder']],
    examples: ['potluck forget laptop', 'potluck forget 12D3KooW…'],
    action: onPeer(async ({ peer, output, signal }, [given = ''], { acceptLoss }) => {
      await confirmForget({ peer, output, signal }, given)
      const forgotten = await peer.forget(given, { signal, ...(acceptLoss === true && { acceptLoss }) })
      await output.result(forgotten, `${forgotten.peerId} is forgotten`)

      if (forgotten.hub)
        return output.say('this machine no longer keeps dialing that hub; other machines that know it still do')

      if (forgotten.rotated) sayRotated(output, forgotten.rotated)
      for (const line of knowledgeLines(forgotten)) output.say(oneLine(line))
      output.say(
        'if that machine could read private folders, the recovery keys that it printed do not open later changes',
      )
      output.say(
        `recovery kits made on that machine get no new keys until a reader confirms them; '${commands.kitLs()}' shows them`,
      )
      if (acceptLoss)
        output.say(
          `a private folder that only that machine could read now opens only with its recovery key ('${commands.folderRecover()}') or a recovery kit ('${commands.kitRestore()}')`,
        )
      output.say(accessKeysEnded)
      sayUnconfirmed(output, forgotten, 'accept that machine and its access keys')
    }),
  })
}

/** What a forgotten machine can still use, and how to end each. */
function knowledgeLines({ peerId, secretAdmits, knew }: Forgotten): string[] {
  const exclude = commands.rotateExclude(peerId)
  const lines = [
    secretAdmits
      ? `that machine has the cluster's secret, which still admits any machine as admin; '${exclude}' replaces it`
      : `that machine needs a new invite to return; if it was stolen, also run '${exclude}', which ends its connections`,
  ]
  if (!knew) return [...lines, `its keys could not be listed; it knew those in '${commands.keyLs()}'`]

  const { keys, ipnsKeys, invites } = knew
  if (keys.length > 0) lines.push(`it knew these access keys: ${keys.join(', ')}; '${commands.keyRm('NAME')}' ends one`)
  if (ipnsKeys.length > 0) lines.push(`it knew these IPNS keys, and can publish with them: ${ipnsKeys.join(', ')}`)
  for (const { issuer, role, made } of invites)
    lines.push(
      `it knew the lasting invite for the role ${role} that ${issuer} made at ${made}; '${commands.rotate()}' ends it`,
    )

  return lines
}

const registerLeave: Register = (parent) =>
  define(parent, {
    name: 'leave',
    summary: 'hand off all data to the other members and leave the cluster; the machine can rejoin later',
    flags: [['--keep-keys', 'on an admin: hand the access keys that would end to another admin']],
    examples: [
      'potluck status --preview leave     show what would be copied, and which keys would end',
      'potluck leave',
      'potluck leave --timeout 10m',
    ],
    action: onPeer(async ({ peer, output, signal }, _, { keepKeys }) => {
      // The preview is only for the warning. If it fails, `leave` reports the cause.
      const preview = keepKeys ? undefined : await peer.status({ preview: 'leave', signal }).catch(() => undefined)
      if (preview?.endingKeys) output.say(`warning: ${endingKeysText(preview)}`)

      const left = await peer.leave({ ...(keepKeys === true && { keepKeys }), signal, onProgress: output.progress })
      await output.result(left, 'left: the other members now have all the data that this machine stored for them')

      for (const line of keyLines(left, keepKeys === true)) output.say(line)
      if (left.endingKeys) sayUnconfirmed(output, left, 'accept the keys that have ended')
      for (const upload of left.endingUploads ?? [])
        output.say(`warning: ${uploadText(upload)} has ended; its client must start it again`)
      for (const { message } of left.unshared ?? [])
        output.say(`warning: some changes stay on this machine only: ${oneLine(message)}`)
      for (const cid of left.unreleased ?? [])
        output.say(`no member could take over the release of ${cid}; '${commands.pinRm(cid)}' on one of them unpins it`)
      if (left.unpinned) output.say(unpinnedWarning(left.unpinned))
      if (left.short) {
        const short = left.short === 1 ? '1 pin or folder' : `${left.short} pins and folders`
        output.say(
          `too few members remain for all wanted copies of ${short}; run '${commands.invite()}' on one of them to add a machine`,
        )
      }
    }),
  })

function keyLines({ keptKeys, endingKeys = [] }: Left, keepsKeys: boolean): string[] {
  const kept = keptKeys && `another admin has taken over these access keys: ${keptKeys.join(', ')}`
  const ended = endingKeys.map(({ name, mayBeKept }) => {
    const advice = mayBeKept ? `; '${commands.keyKeep(name)}' on an admin reactivates it` : ''
    return `the access key ${name} has ended${advice}`
  })

  if (!keepsKeys) return [accessKeysEnded, ...ended].map(oneLine)

  return [kept ?? 'no access key was handed over', ...ended].map(oneLine)
}

const registerRole: Register = (parent) =>
  define(parent, {
    name: 'role',
    args: '<machine> <role>',
    summary: 'make a machine an admin, a member, or a storage machine, which keeps only encrypted data',
    examples: ['potluck role laptop member', 'potluck role attic storage'],
    action: onPeer(async ({ peer, output, signal }, [machine = '', role = '']) => {
      const changed = await peer.role(machine, parseRole(role), { signal })
      await output.result(changed, `${changed.peerId} has the role ${changed.role}`)

      if (changed.rotated) sayRotated(output, changed.rotated)
      for (const warning of demotionWarnings(changed)) output.say(warning)
      sayUnconfirmed(output, changed, 'go by the previous role')
    }),
  })

function demotionWarnings({ role, previous }: RoleChanged): string[] {
  if (role === previous || role === 'admin' || previous === 'storage') return []

  const invites = `reusable invites that the machine knows still work until they expire or you run '${commands.rotate()}'`
  if (role === 'member') return [invites]
  return [
    'that machine keeps the files and keys that it already had; recovery keys that it printed do not open later changes',
    accessKeysEnded,
    invites,
  ]
}

/**
 * The last fields of a member's line: `admin` if the cluster uses no roles, the presence, and for a member that is not
 * alive, when it was last seen. They come last so that the other fields keep the positions that scripts expect.
 */
function trailingParts({ role, presence, liveness, lastSeen }: MemberInfo): string[] {
  const parts = role ? [] : ['admin']
  parts.push(`presence ${presence ?? 'not set'}`)
  if (liveness !== 'alive') parts.push(lastSeenText(lastSeen))

  return parts
}

function lastSeenText(lastSeen: string | undefined): string {
  if (lastSeen === undefined) return 'not seen by this machine'

  const agoMs = Math.max(0, systemClock.nowMs() - Date.parse(lastSeen))
  return `last seen ${spanText(agoMs)} ago`
}

const livenessTexts = { alive: 'here', suspect: 'does not answer', dead: 'away' }

/** For example, `attic, away, zone cellar, gives 100 GB, admin, presence always, last seen 3 h ago`. */
function line(member: MemberInfo): string {
  const { peerId, self, role, state, liveness, zone } = member
  if (state === 'left') return `${peerId}, has left${troubleLine(member)}`
  if (zone === '') return `${peerId}, ${role}, has never connected`

  const parts = [peerId, self ? 'this machine' : livenessTexts[liveness]]
  if (role) parts.push(role)
  if (state === 'leaving') parts.push('leaving')
  parts.push(`zone ${zone}`, ...spaceParts(member), ...trailingParts(member))

  return parts.join(', ') + troubleLine(member)
}

function spaceParts({ capacity, used, free }: MemberInfo): string[] {
  if (capacity === 0) return ['keeps nothing for others']

  const parts: string[] = []
  if (used !== null) parts.push(`keeps ${formatSize(used)} for others`)
  parts.push(`gives ${givenSize(capacity)}`)

  const isDiskSmaller = free !== undefined && used !== null && free < capacity - used
  if (isDiskSmaller) parts.push(`but its disk has ${formatSize(free)} free`)

  return parts
}

function troubleLine({ trouble }: MemberInfo): string {
  return trouble ? `\n  ${trouble}` : ''
}

function verboseLine(member: MemberInfo): string {
  const { peerId, self, role, state, liveness, zone, capacity, share, latencyMs, used } = member
  const seenByOthers = state === 'left' ? '' : liveness
  const latency = latencyMs === undefined ? '' : formatTime(latencyMs)

  const parts = [
    state,
    self ? 'this peer' : seenByOthers,
    role ?? '',
    `zone ${zone}`,
    used === null ? formatSize(capacity) : `${formatSize(used)} of ${formatSize(capacity)}`,
    `${(share * 100).toFixed(1)} % of the ring`,
    latency,
    ...trailingParts(member),
  ]
  return [peerId, ...parts.filter((part) => part !== '')].join('  ') + troubleLine(member)
}
