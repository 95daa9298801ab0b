// Exports are Excel workbooks that the server writes. The browser only saves them.
import {withParameters} from './address.js';
import {attempt, download, el, request} from './ui.js';

const WORKBOOK_TYPE = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet';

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
  }
  const button = el('button', {onclick: () => attempt(button, save)}, 'Export');
  return button;
}
