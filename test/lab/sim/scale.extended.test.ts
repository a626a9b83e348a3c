// The properties of the ring and of quorums that the charts of `sim scale` show, and its figures for a small cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startMember } from '../../../src/lab/sim/records/peer.ts'
import { balanceOf, loadByTokens, movedByModulo, spreadNames } from '../../../src/lab/sim/scale/balance.ts'
import { tryQuorum } from '../../../src/lab/sim/scale/quorums.ts'
import { scaleCharts, scaleLines } from '../../../src/lab/sim/scale/report.ts'
import { simulateMembers } from '../../../src/lab/sim/traffic.ts'

const perPartition = spreadNames(100_000)

test('a join or a loss moves little more than one share, and no member has much more than the mean', () => {
  for (const members of [2, 10, 60]) {
    const { records, greatest, movedByJoin, movedByLoss } = balanceOf(members, { perPartition, seed: 1 })
    assert.equal(records, (100_000 * Math.min(3, members)) / members)
    assert.ok(greatest >= 1 && greatest < 1.25, `${greatest}`)
    for (const moved of members > 3 ? [movedByJoin, movedByLoss] : []) {
      assert.ok(moved > 0.7 / members && moved < 1.4 / members, `${moved} of ${members}`)
      assert.ok(moved < movedByModulo(members) / 5)
    }
  }
})

test('more virtual nodes on the ring make loads more even', () => {
  assert.ok(loadByTokens(16, 1) > 1.5)
  assert.ok(loadByTokens(512, 1) < 1.25)
})

test('quorums that overlap always see the last write; others do not', () => {
  for (const away of [0, 0.3]) {
    assert.equal(tryQuorum({ write: 2, read: 2 }, { away, seed: 1 }).fresh, 1)
    assert.ok(Math.abs(tryQuorum({ write: 1, read: 1 }, { away, seed: 1 }).fresh - 1 / 3) < 0.02)
  }
  assert.ok(tryQuorum({ write: 2, read: 2 }, { away: 0.3, seed: 1 }).possible < 0.7)
})

test('a cluster of real members gives the figures of the table and its charts', async () => {
  const { signal } = new AbortController()
  const traffic = await simulateMembers(startMember, { sizes: [4, 12], seed: 1, signal, say: () => {} })
  for (const { lastJoinedSeconds } of traffic) assert.ok(lastJoinedSeconds < 5, `${lastJoinedSeconds}`)
  const balances = [4, 12].map((members) => balanceOf(members, { perPartition, seed: 1 }))
  assert.match(scaleLines(balances, traffic).join('\n'), /^12 +25,000 +1\.\d\d x .*\n\n.*\n.*\n12 +\d+ B\/s/m)
  const charts = scaleCharts(balances, { traffic, tokens: [{ tokens: 16, greatest: 2 }], seed: 1 })
  assert.equal(charts.size, 4)
  for (const svg of charts.values()) assert.doesNotMatch(svg, /NaN|undefined|Infinity/)
})
