"""screen.py ROWS COLUMNS KEYS COMMAND...: what a command shows on a terminal of that size when the keys are typed, each
after two more pictures. Prints the last picture that it drew from the upper left corner on, and ends with its status; 99:
a picture did not fit."""
import fcntl, os, pty, re, select, struct, sys, termios, time

rows, columns, keys, command = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3], sys.argv[4:]
ready, go = os.pipe()
child, terminal = pty.fork()
if child == 0:
    os.close(go)
    os.read(ready, 1)
    os.execvp(command[0], command)
fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
os.close(go)
out, begun, typed, drawn = b"", time.monotonic(), 0, 0
while time.monotonic() - begun < 120:
    try:
        if select.select([terminal], [], [], 0.1)[0]:
            out += os.read(terminal, 65536)
    except OSError:  # it hung up
        break
    if typed < len(keys) and out.count(b"\x1b[H") >= drawn + 2:
        os.write(terminal, keys[typed].encode())
        typed, drawn = typed + 1, out.count(b"\x1b[H")
else:
    os.kill(child, 9)
status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
pictures = [re.sub(r"\x1b\[[0-9]*[A-Z]", "", p).split("\r\n") for p in out.decode().split("\x1b[H")]
print("\n".join(pictures[-1]))
sys.exit(99 if any(len(p) > rows or max(map(len, p)) > columns for p in pictures) else status & 127)
