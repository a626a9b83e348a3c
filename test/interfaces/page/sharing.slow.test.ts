// Tickets, web links and published content in the page. POTLUCK_TEST_SCREENSHOTS names a directory for pictures of it.
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { answerVisits } from '../../../src/interfaces/servers/web-links.ts'
import { invited, temporary } from '../library/peers.ts'
import { findingsOf, phone, noBrowser as skip, Viewer } from './browser.ts'

const viewer = skip ? undefined : await Viewer.open()
after(() => viewer?.[Symbol.asyncDispose]())
await viewer?.peer.folders.create('notes')
await viewer?.peer.folders.put('notes', 'list.txt', Readable.from([Buffer.from('bread')]))

const press = (page, name) => page.getByRole('button', { name, exact: true }).click()
const visit = (page, name) => page.getByRole('link', { name, exact: true }).first().click()

async function openDialog(button, kind) {
  const { page } = await viewer.look()
  await visit(page, /^notes/)
  await press(page, button)
  await page.getByRole('radio', { name: kind }).check()
  return page
}

async function checkLayout(page, name) {
  const directory = process.env.POTLUCK_TEST_SCREENSHOTS
  for (const size of [phone.viewport, page.viewportSize()]) {
    await page.setViewportSize(size)
    if (directory) await page.screenshot({ path: join(directory, `${name}-${size.width}.png`) })
    assert.deepEqual(await findingsOf(page), [])
  }
}

test('a ticket from the dialog works until it is revoked in the list', { skip }, async () => {
  const page = await openDialog('Share', /^Ticket/)
  await page.getByLabel('Password (optional)').fill('rye')
  await checkLayout(page, 'kinds')
  await press(page, 'Create the ticket')
  await page.getByText('The ticket works only on this machine').waitFor()
  await checkLayout(page, 'ticket')

  const [, ticket] = /^potluck get (\S+) --password$/.exec(await page.getByLabel('Command').inputValue())
  await using guest = await temporary()
  const get = (name) => guest.get(ticket, { output: join(viewer.directory, name), password: 'rye' })
  await get('got')
  assert.equal(await readFile(join(viewer.directory, 'got', 'list.txt'), 'utf8'), 'bread')

  await page.keyboard.press('Escape')
  await visit(page, 'Links')
  await press(page, /^notes.*password.*Ticket/)
  await press(page, 'Revoke this ticket')
  await page.getByText('was revoked').waitFor()
  await assert.rejects(get('again'), { code: 'LINK_ENDED' })
})

test('the dialog preselects the kind that another person can open', { skip }, async (t) => {
  t.mock.method(viewer.peer.rpc.deps.needOnline().host.network, 'addresses', () => ['/ip4/192.168.1.7/tcp/4001'])
  const { page } = await viewer.look()
  await visit(page, /^notes/)
  await press(page, 'Share')
  assert.ok(await page.getByRole('radio', { name: /^Ticket.*only in your local network/ }).isChecked())
  await checkLayout(page, 'preselected')
})

test("a folder's page says where it is on this disk", { skip }, async () => {
  const path = join(viewer.directory, 'on-disk')
  await mkdir(path)
  await viewer.peer.folders.share(path)
  const { page } = await viewer.look()
  await visit(page, /^on-disk/)
  await page.getByText(/^On this machine in .*on-disk$/).waitFor()
  await checkLayout(page, 'path')
})

test('a new link says what it includes and leaves out, and the list has its present path', { skip }, async () => {
  const { folders, links } = viewer.peer
  await folders.create('site')
  const files = { 'www/index.html': 'page', 'www/.env': 'TOKEN=1', 'www/id.key': 'key', '.potluckignore': '*.key' }
  for (const [path, text] of Object.entries(files)) await folders.put('site', path, Readable.from([Buffer.from(text)]))
  const { url } = await links.create('site/www')
  await folders.move('site', 'www', 'public')

  const { page } = await viewer.look()
  await visit(page, /^site/)
  await press(page, 'Share')
  await press(page, 'Create the link')
  await page.getByText('Left out, as hidden names: .potluckignore, public/.env').waitFor()
  await page.getByText('Left out, because the folder ignores them: public/id.key').waitFor()
  await checkLayout(page, 'contents')
  await press(page, 'Revoke this link')

  await visit(page, 'Links')
  await page.getByRole('button', { name: /^www.*site\/public/ }).waitFor()
  await checkLayout(page, 'renamed')
  await links.remove(url)
})

test("an upload link's ticket comes with the command that sends", { skip }, async () => {
  const page = await openDialog('Ask for files', /^Ticket/)
  await press(page, 'Create the ticket')
  const [, ticket] = /^potluck send PATH --to (\S+)$/.exec(await page.getByLabel('Command').inputValue())

  await using guest = await temporary()
  const path = join(viewer.directory, 'more.txt')
  await writeFile(path, 'butter')
  assert.equal((await guest.sendTo(path, ticket)).files, 1)
})

test('without a gateway, a ticket is not shown as a URL', { skip }, async (t) => {
  t.mock.getter(viewer.peer.opening, 'hasGateway', () => false)
  const { url, ticket } = await viewer.peer.links.create('notes/list.txt', { ticket: true })
  assert.equal(url, ticket)

  const { page, errors } = await viewer.look()
  await visit(page, 'Links')
  await press(page, /^list/)
  await page.getByText('The ticket works only on this machine').waitFor()
  assert.equal(await page.getByRole('dialog').locator('a, .qr, details').count(), 0)
  assert.deepEqual(errors, [])
})

test('a web link needs a hub, and says that the hub sees the content', { skip }, async (t) => {
  t.after(answerVisits(viewer.peer))
  const page = await openDialog('Share', /^Direct link.*only on this machine/)
  assert.ok(await page.getByRole('radio', { name: /^Web link.*Not available.*you have none. A hub is/ }).isDisabled())
  await checkLayout(page, 'no-hub')
  await page.keyboard.press('Escape')

  await using hub = await invited(viewer.peer, { hub: true }, { hub: true })
  await viewer.peer.connect(hub.identity().addresses[0])
  await press(page, 'Share')
  await page.getByRole('radio', { name: /^Web link.*Not available.*hub.links/ }).waitFor()
  await checkLayout(page, 'hub-off')
  await page.keyboard.press('Escape')

  await hub.config('hub.links', 'true')
  await press(page, 'Share')
  await page.getByRole('radio', { name: /^Web link.*hub sees the content/ }).check()
  await press(page, 'Create the link')
  const url = await page.getByRole('textbox', { name: 'Link' }).inputValue()
  assert.match(url, /\/at\//)
  assert.equal(await (await fetch(`${url}/list.txt`)).text(), 'bread')
  await page.getByText(/hub sees the content.*Without HTTPS/).waitFor()
  await checkLayout(page, 'web')

  await page.keyboard.press('Escape')
  await visit(page, 'Links')
  await page.getByText('web link through your hub').waitFor()
})

test('published content is listed, with a warning if no member serves it', { skip }, async () => {
  const { cid } = await viewer.peer.publish('notes')
  const { page, errors } = await viewer.look()
  await visit(page, 'Links')

  const row = page.getByRole('listitem').filter({ hasText: cid })
  await row.getByText('No member serves it', { exact: true }).waitFor()
  await checkLayout(page, 'list')
  assert.deepEqual(errors, [])
})

test('the invite dialog points to sharing', { skip }, async () => {
  const { page } = await viewer.look()
  await visit(page, 'Machines')
  await press(page, 'Add a machine')
  await page.getByLabel('Command').waitFor()
  assert.doesNotMatch(await page.getByRole('dialog').textContent(), /ticket/i)
  await checkLayout(page, 'invite')

  await visit(page, 'your folders')
  await page.getByRole('heading', { name: 'Folders', exact: true }).waitFor()
})
