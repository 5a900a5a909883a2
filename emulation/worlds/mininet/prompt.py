"""Connects this terminal to Mininet-WiFi's prompt in a live run (`driver.prompt`).

`roamcast run --cli` starts this file with `roamcast exec`, which also reaches runs in virtual time.
"""

import os
import select
import socket
import termios
import tty

SOCKET = "control/prompt"  # in the run directory
END_OF_INPUT = b"\x04"
PROMPT = b"mininet-wifi> "


def relay(connection: socket.socket, terminal: int) -> None:
    """Copy input to the prompt's terminal and its output back, until the driver closes the connection.

    Piped input is passed on one line per prompt, or a running command would consume the lines after it.
    """
    interactive = os.isatty(0)
    tail = b""
    with open(0, "rb", buffering=0, closefd=False) as source, open(1, "wb", closefd=False) as screen:
        while True:
            inputs = [0] if interactive or tail == PROMPT else []
            ready = select.select([terminal, connection.fileno(), *inputs], [], [])[0]
            if 0 in ready:
                keys = source.read(1024) if interactive else (source.readline(4000) or b"exit").rstrip(b"\n") + b"\n"
                os.write(terminal, keys or END_OF_INPUT)
                tail = b""
            if terminal in ready:
                output = os.read(terminal, 4096)
                tail = (tail + output)[-len(PROMPT) :]
                screen.write(output)
                screen.flush()
            elif connection.fileno() in ready:
                return


def main() -> None:
    os.chdir(os.environ["ROAMCAST_RUN_DIR"])  # the whole path may be too long for a socket
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(SOCKET)
        _, (terminal,), _, _ = socket.recv_fds(connection, 16, 1)
        if os.isatty(0):
            termios.tcsetwinsize(terminal, termios.tcgetwinsize(0))
            tty.setraw(0)  # the caller restores it, because the end of the run kills this process
        relay(connection, terminal)


if __name__ == "__main__":
    main()
