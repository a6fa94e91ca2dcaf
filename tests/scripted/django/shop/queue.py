import ftqueue

app = ftqueue.App()
