// Exports are Excel workbooks that the server writes. The browser only saves them.
import {withParameters} from './address.js';
import {attempt, download, el, request, say} from './ui.js';

const WORKBOOK_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet';
const SLOW_EXPORT_MS = 2000; // The user gets a message if an export takes longer.

// A workbook is a ZIP archive without a comment, so it ends with a record that has this size and signature.
const END_RECORD_BYTES = 22;
const END_RECORD_SIGNATURE = 'PK\x05\x06';

// isComplete reports whether a workbook has its end. Behind an HTTP/1.0 proxy, a browser accepts a truncated response.
async function isComplete(/** @type {Blob} */ workbook) {
  const end = await workbook.slice(-END_RECORD_BYTES).text();
  return end.startsWith(END_RECORD_SIGNATURE);
}

// exportButton returns a button that saves the response of an API path as fileName.xlsx. It calls parameters at each
// click, to get the query parameters for what the page currently shows.
export function exportButton(fileName, path, parameters) {
  async function save() {
    const timeZone = Intl.DateTimeFormat().resolvedOptions().timeZone;
    const url = withParameters(path, {...parameters(), time_zone: timeZone});
    const response = await request('GET', url, {headers: {Accept: WORKBOOK_TYPE}});
    const workbook = await response.blob();
    if (!await isComplete(workbook)) throw new Error('The export was not saved, because the download ended early. Try again.');
    download(`${fileName}.xlsx`, workbook);
    const warning = response.headers.get('Report-Warning');
    if (warning) say(`The export was saved, but it is incomplete. ${warning}`, true);
  }
  async function saveWithNotice() {
    const timer = setTimeout(say, SLOW_EXPORT_MS, 'Preparing the export. During a sale, a large export can take several minutes.');
    await save().finally(() => clearTimeout(timer));
  }
  const button = el('button', {onclick: () => attempt(button, saveWithNotice)}, 'Export');
  return button;
}
