// The view of the pins: its pages, its search, and what it says of each pin.
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { findingsOf, noBrowser, phone, Viewer } from './browser.ts'

test('a user pages through the pins, finds one, and sees that it is published', { skip: noBrowser }, async () => {
  await using viewer = await Viewer.open()
  const { peer } = viewer
  const add = (name: string) => peer.add(Readable.from([Buffer.from(name)]), { label: name })
  await Promise.all(Array.from({ length: 52 }, (_, at) => add(`note ${at}`)))
  const site = await add('<b>Café</b> site')
  await peer.publish(site.cid)

  for (const { page } of [await viewer.look(), await viewer.look(phone)]) {
    const rows = page.locator('.pins li')
    await page.getByRole('link', { name: 'Content', exact: true }).click()
    await page.getByText('Page 1').waitFor()
    const first = await rows.allTextContents()
    assert.deepEqual(await findingsOf(page), [])

    await page.getByRole('button', { name: 'Next page' }).click()
    await page.getByText('Page 2').waitFor()
    const second = await rows.allTextContents()
    assert.deepEqual([first.length, second.length, new Set([...first, ...second]).size], [50, 3, 53])
    assert.equal(await page.getByRole('button', { name: 'Next page' }).count(), 0)

    await page.getByRole('searchbox').fill('cafe')
    await page.getByText('1 pin', { exact: true }).waitFor()
    assert.match(await rows.textContent(), new RegExp(`^<b>Café</b> site${site.cid}17 (B|bytes) · Public`))

    await page.getByRole('searchbox').fill('note 51')
    await rows.getByText('Not published').waitFor()
  }
})
