// page.js - the entry point. Each imported file registers its views with frame.js, and is listed in console.am.
import './access.js';
import './doctor.js';
import { start } from './frame.js';
import './messages.js';
import './mirrors.js';
import './moves.js';
import './tenants.js';
import './tiering.js';
import './views.js';

start();
