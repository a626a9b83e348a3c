// How the import reads the lines of Kubo's denylists.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { kuboRuleIn } from '../../../src/peer/kubo/import/kubo-lines.ts'

const cid = 'bafybeidjwik6im54nrpfg7osdvmx7zojl5oaxqel5cmsz46iuelwf5acja'
const root = `/ipfs/${cid}`

test('the first word is the rule, and a path needs no slash', () => {
  for (const [line, rule] of [
    [`${root}/a reason="court order"`, `${root}/a`],
    [`${root}/a\treason: dmca`, `${root}/a`],
    [`!${root} notice 42`, `!${root}`],
    ['members/list.txt notice 42', '/members/list.txt'],
    ['-members # why', '-/members'],
    [`${root}/%2A`, `${root}/*`],
    [`${root}/**`, `${root}/*`],
  ])
    assert.equal(kuboRuleIn(line), rule, line)
})

test('a line that blocks nothing in Kubo, but was meant to, is not taken', () => {
  for (const line of [cid, 'no rule', '/ipfs/bafy', '//abc', `${root}/100%`, `- ${root}`, `ipfs/${cid}x/%`, '*'])
    assert.equal(kuboRuleIn(line), undefined, line)
})
